"""Reads keyframes as people save them: in any size, format and colour profile, and with any numbers in their names."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from pipeline.errors import InputError
from pipeline.io import images
from pipeline.io.annotations.mask_files import MOST_STRETCHED
from pipeline.io.file_order import likeliest_numbers
from pipeline.io.images.pixels import Picture, resized, round_to_uint8
from pipeline.io.recording import Recording, read_frame
from pipeline.io.video import Video
from pipeline.runtime.progress import track
from vid2vid_apps.edit.keyframes.alignment import LEAST_GAIN, Misalignment, edges, likeness
from vid2vid_apps.edit.keyframes.keyframe import Keyframe, Limit, SavedAs, equal_share, with_margin
from vid2vid_apps.edit.keyframes.strokes import is_strokes_file
from vid2vid_apps.edit.layers import frames_between
from vid2vid_apps.shared.shots import pixel_hash

DRAFTS = "drafts.txt"
"""A draft shows the result so far, for people to correct.
This file has a hash of each: it is no keyframe until it changes."""
NOT_EDITED = "left out, because they are not edited"
SAME_SHAPE = 0.01
"""By how much the aspect ratio of a keyframe may differ from that of the frames without a notice."""
SEARCH_RADIUS = 3
"""A keyframe is first compared with this many frames on each side."""
CLEAR_PEAK = 0.7
"""A keyframe surely shows its frame if it differs from it by less than this share of its difference to each of
those."""
UNLIKE = 0.15
"""A keyframe whose likeness is lower fits no frame."""
TIE = 0.001
"""Frames whose likeness to a keyframe differs by less fit equally well."""


@dataclass(frozen=True)
class KeyframeFile:
    path: Path
    t: int
    """Its frame, counted from 0."""
    keyframe: Keyframe
    notices: list[str]


def find_keyframes(
    folder: Path, names: Sequence[str], recording: Recording, reach: int | None = None
) -> tuple[dict[int, Path], list[str]]:
    """Returns the files of edited keyframes by their frame, and notices about the others and about doubtful ones.

    `reach`: compare a doubtful keyframe only with frames that are at most this far from its own; None = with all.
    """
    numbers, drafts = recording.numbers, read_drafts(folder)
    files = dict[int, Path]()
    notices, unchanged, doubtful = list[str](), list[str](), list[_DoubtfulKeyframe]()
    names = [name for name in names if not is_strokes_file(name)]
    for name in track(names, "reading keyframes", len(names)):
        if (t := _find_frame(folder / name, recording)) is None:
            notices.append(f"{name} is left out: a number in its name must be a frame, {numbers[0]} to {numbers[-1]}")
            continue
        is_draft = bool(drafts) and pixel_hash(images.read_layer(folder / name)[0]) in drafts
        if is_draft or not (file := read_keyframe(folder / name, recording, t)).keyframe.changed.any():
            unchanged.append(name)
            continue
        if t in files:
            raise InputError(f"{files[t]} and {folder / name} are both edits of frame {numbers[t]}: remove one")
        files[t] = file.path
        notices += file.notices
        if not _fits_better_than_neighbours(file.path, recording, t, CLEAR_PEAK):
            doubtful.append(_DoubtfulKeyframe.from_file(file))
    if reach is None:
        notices += _wrong_number_notices(doubtful, recording, range(len(recording)))
    else:
        for keyframe in doubtful:
            nearby = range(len(recording))[max(keyframe.t - reach, 0) : keyframe.t + reach + 1]
            notices += _wrong_number_notices([keyframe], recording, nearby)
    if unchanged:
        notices.insert(0, f"{NOT_EDITED}: {', '.join(unchanged)}")
    return files, notices


def read_drafts(folder: Path) -> list[str]:
    """Returns the hashes of the pixels of the drafts in a folder of keyframes."""
    return (folder / DRAFTS).read_text(encoding="ascii", errors="ignore").split() if (folder / DRAFTS).is_file() else []


def record_draft(folder: Path, rgb: Picture) -> None:
    with (folder / DRAFTS).open("a") as file:
        file.write(f"{pixel_hash(rgb)}\n")


def read_keyframe(path: Path, recording: Recording, t: int) -> KeyframeFile:
    """Reads a file as the keyframe of frame t.

    It may have another size than the frame, may be a little shifted or stretched, and may be a transparent layer over
    it.
    """
    source = read_frame(recording, t)
    size = source.shape[1::-1]
    rgb, alpha = _read_in_nearest_colours(path, source)
    stored_shape = (recording.display.height, recording.display.width) if isinstance(recording, Video) else None
    # programs export such frames without stretching them
    is_anamorphic = rgb.shape[:2] == stored_shape and rgb.shape[0] == source.shape[0]
    notices = [] if is_anamorphic else _check_shape(path, rgb.shape[1::-1], size)
    if alpha is not None and alpha.min() < 255:
        if not recording.format.has_alpha or not _shows_frame(images.composite_on_black(rgb, alpha), alpha, source):
            edited = _laid_over(source, rgb, alpha)
            return KeyframeFile(
                path, t, Keyframe(source, edited, with_margin((edited != source).any(axis=-1))), notices
            )
        rgb = images.composite_on_black(rgb, alpha)

    # Of a smaller keyframe, only the change is upscaled, so that the frame keeps its detail.
    compared = rgb.shape[1::-1] if rgb.shape[1] < size[0] else size
    saved, small_source = resized(rgb, compared), resized(source, compared)
    others = [resized(read_frame(recording.with_other_reader(), t), compared)] if isinstance(recording, Video) else []
    is_resampled = rgb.shape != source.shape or images.has_profile(path)
    is_exact = any(equal_share(saved, reading) > 0.5 for reading in (small_source, *others))
    if not is_exact and (misalignment := Misalignment.find(saved, small_source)):
        aligned = [(misalignment.align(saved, reading), reading) for reading in (small_source, *others)]
        saved, _ = max(aligned, key=lambda pair: equal_share(*pair))
        is_resampled |= not misalignment.keeps_pixels
        notices.append(f"{path.name} is {misalignment.describe(compared)}, and has been aligned with its frame")
    if images.is_lossy(path):
        how = SavedAs.COMPRESSED
    elif is_resampled:
        how = SavedAs.RESAMPLED
    else:
        how = SavedAs.LOSSLESS
    keyframe = Keyframe.from_saved(small_source, saved, how, others)
    return KeyframeFile(path, t, keyframe if compared == size else keyframe.transferred_to(source), notices)


def _read_in_nearest_colours(path: Path, source: Picture) -> tuple[Picture, np.ndarray | None]:
    """Returns colours and opacity, with or without the file's colour profile, whichever fits the frame.

    Frames of wide-gamut video are not converted to sRGB, so a keyframe with their profile must not be.
    """
    converted = images.read_layer(path)
    if not images.has_profile(path):
        return converted
    as_stored = images.read_layer(path, use_profile=False)
    errors = [
        np.median(cv2.absdiff(resized(rgb, source.shape[1::-1]), source).sum(axis=-1))
        for rgb, _ in (converted, as_stored)
    ]
    return as_stored if errors[1] < min(errors[0], 3) else converted


def _check_shape(path: Path, file_size: tuple[int, ...], size: tuple[int, ...]) -> list[str]:
    """Returns a notice if the keyframe is stretched a little, and raises InputError if it is stretched much."""
    stretch = abs(file_size[0] * size[1] / (file_size[1] * size[0]) - 1)
    sizes = f"is {file_size[0]}x{file_size[1]}, but the frames are {size[0]}x{size[1]}"
    if stretch > MOST_STRETCHED:
        raise InputError(
            f"{path} {sizes}: resize it to their shape if it is stretched, or else save it without cropping it"
        )
    return [f"{path.name} {sizes}: it is stretched to their shape"] if stretch > SAME_SHAPE else []


def _shows_frame(on_black: Picture, alpha: np.ndarray, source: Picture) -> bool:
    """Tells an edited copy of a transparent frame from a layer over it: the copy has all that the frame shows."""
    hidden = resized(alpha, source.shape[1::-1]) == 0
    return on_black.shape == source.shape and not source[hidden].any()


def _laid_over(source: Picture, rgb: Picture, alpha: np.ndarray) -> Picture:
    size, opacity = source.shape[1::-1], alpha[..., None] / np.float32(255)
    return round_to_uint8(resized(rgb * opacity, size) + source * resized(1 - opacity, size)[..., None])


def _edges_of_keyframe(path: Path, frame: Picture) -> np.ndarray:
    """Returns the edges of the keyframe as it was saved, at the size of the frame. A layer lies over the frame."""
    rgb, alpha = images.read_layer(path)
    return edges(resized(rgb, frame.shape[1::-1]) if alpha is None else _laid_over(frame, rgb, alpha))


def _find_frame(path: Path, recording: Recording) -> int | None:
    """Returns the frame of the likeliest number in the name, unless the keyframe clearly shows that of another."""
    numbers = likeliest_numbers(path.name)
    frames = [recording.numbers.index(number) for number in numbers if number in recording.numbers]
    if len(numbers) == 1 or not frames:
        return frames[0] if frames else None
    pictures = {t: read_frame(recording, t) for t in frames}
    fits = {t: likeness(_edges_of_keyframe(path, rgb), edges(rgb)) for t, rgb in pictures.items()}
    likeliest, best = frames[0], max(frames, key=lambda t: fits[t])
    if numbers[0] not in recording.numbers:
        return best if _fits_better_than_neighbours(path, recording, best, 1.0) else None
    return best if fits[best] > max(UNLIKE, fits[likeliest] + _likeness_margin(fits[likeliest])) else likeliest


def _fits_better_than_neighbours(path: Path, recording: Recording, t: int, share: float) -> bool:
    """Returns whether the keyframe fits frame t better than the frames around it.

    Its difference to frame t may be at most `share` of its difference to each of them.
    """
    around = range(max(t - SEARCH_RADIUS, 0), min(t + SEARCH_RADIUS + 1, len(recording)))
    frames = dict(zip(around, recording.read(around), strict=True))
    wanted = _edges_of_keyframe(path, frames[t])
    differences = {other: 1 - likeness(wanted, edges(rgb)) for other, rgb in frames.items()}
    own = differences.pop(t)
    return own <= share * min(differences.values(), default=1.0) and 1 - own > UNLIKE


@dataclass(frozen=True)
class _DoubtfulKeyframe:
    """A keyframe that may show another frame than its name says."""

    name: str
    t: int
    edges: np.ndarray
    """Of the keyframe as it was saved."""
    aligned_fit: float
    """Its likeness to frame t after it has been aligned."""

    @classmethod
    def from_file(cls, file: KeyframeFile) -> _DoubtfulKeyframe:
        aligned_fit = likeness(edges(file.keyframe.edited), edges(file.keyframe.source))
        return cls(file.path.name, file.t, _edges_of_keyframe(file.path, file.keyframe.source), aligned_fit)


def _wrong_number_notices(keyframes: list[_DoubtfulKeyframe], recording: Recording, frames: range) -> Iterator[str]:
    """Compares keyframes with these frames.

    Yields a notice for each keyframe that fits another frame better, or none.
    """
    if not keyframes:
        return
    all_edges = map(edges, track(recording.read(frames), "comparing the keyframes with other frames", len(frames)))
    table = np.array([[likeness(keyframe.edges, frame) for keyframe in keyframes] for frame in all_edges])
    numbers = recording.numbers
    for keyframe, fits in zip(keyframes, table.T, strict=True):
        best, own, own_fit = frames[int(fits.argmax())], numbers[keyframe.t], fits[keyframe.t - frames.start]
        if max(fits.max(), keyframe.aligned_fit) < UNLIKE:
            yield f"{keyframe.name} does not look like frame {own}: if it shows another frame, give it that number"
        elif fits.max() > max(own_fit + _likeness_margin(own_fit), keyframe.aligned_fit - LEAST_GAIN):
            yield (
                f"{keyframe.name} fits frame {numbers[best]} better than {own}: "
                f"rename it (the first frame is {numbers[0]})"
            )


def _likeness_margin(fit: float) -> float:
    """Returns by how much another frame may fit better by chance: TIE + min(0.4 * (1 - fit), 0.01 + 0.08 * fit).

    The first term is small for a keyframe that fits nearly perfectly, and the second for a painting that fits no frame
    well.
    """
    return TIE + min(0.4 * (1 - fit), 0.01 + 0.08 * fit)


def with_settings(keyframe: Keyframe, t: int, settings: Mapping[str, Any], recording: Recording) -> Keyframe:
    """Applies `carry`, `carry_at` and `places` to the keyframe at frame t."""
    number, limits = recording.numbers[t], []
    for limit in settings.get("places", ()):
        if limit["key"] == number:
            x, y = np.add(limit["at"], 0.5) / recording.size
            frames = frames_between(limit["frames"], recording.numbers) if limit["frames"] else range(0)
            limits.append(Limit(float(x), float(y), frames.start - t, frames.stop - t, limit.get("strokes", False)))
    carry = settings.get("carry_at", {}).get(number, settings.get("carry", "look"))
    return replace(keyframe, carry=carry, limits=tuple(limits))
