"""The model of an edit. It uses its keys where it recognizes their frames, and the network alone in any other video."""

from collections.abc import Callable, Iterable, Iterator
from itertools import islice

import cv2
import numpy as np

from pipeline.clips import scene_cuts
from pipeline.conditions.condition import Usual
from pipeline.conditions.finding import Finding
from pipeline.editing.keys import READER_ERROR, Key
from pipeline.editing.look import Look, render
from pipeline.editing.parts import Part, between
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture, resized
from pipeline.io.recording import Recording
from pipeline.io.video.writing import checked_frames
from pipeline.progress import notice, track
from pipeline.trained.folder import FINDING
from pipeline.trained.model import GivenMaps, Model, Options
from pipeline.trained.video_maps import rereadable

THUMBNAIL = 128, 128
MEAN_DIFFERENCE, LARGEST_DIFFERENCE = 2.5, 24
"""In levels of 255. Thumbnails of one frame differ by less, also after it has been compressed or scaled."""
OFFSET_WEIGHT = 0.05
"""A brighter frame differs a little, so that the right one is found in a fade."""


class EditModel(Model):
    is_edit = True
    takes_only_video = "it is an edit, which changes the frames of a video"

    def _translate(self, frames: Iterable[Picture], options: Options) -> Iterator[Picture]:
        """Yields each frame edited, at its own size."""
        if not (finding := self.folder.finding(self.kind)):
            raise InputError(f"{self.name} is not complete ({FINDING} is missing): export it again in its project with `vid2vid export`")
        look, keys = Look(self.generator.network, max(finding.width, finding.height)), self.folder.usual(self.kind)
        with arrays.temporary_folder() as temporary:
            frames = rereadable(frames, temporary)
            shots, found = _survey(frames, keys, finding)
            if found:
                notice(f"{len(found)} of the {len(keys['frames'])} keys are used, at frames {', '.join(map(str, sorted(found)))}")
            else:
                notice("the video has none of the frames of the keys, so the network alone applies the look")
            read = _reader(frames)

            def key_at(t: int | None) -> Key | None:
                if t is None:
                    return None
                return Key(*(keys[field][found[t]] for field in ("source", "edited", "changed"))).on(next(iter(read(range(t, t + 1)))))

            for span, first, following in between(shots, found):
                part = Part(span, key_at(first), key_at(following), stays=bool(found) and first is None and following is None)
                if part.stays:
                    notice(f"frames {span.start} to {span.stop - 1} stay as they are, because their shot has no key")
                yield from (rgb for rgb, _ in render(part, read, look, f"frames {span.start} to {span.stop - 1}"))

    def generate(self, maps: GivenMaps, *, seed: int = 0) -> Iterator[Picture]:
        """The maps of an edit are the frames themselves."""
        return self.translate(one["picture"] for one in self._checked(maps))


def _survey(frames: Iterable[Picture], keys: Usual, finding: Finding) -> tuple[list[range], dict[int, int]]:
    """Returns the shots of a video, and which key belongs to which of its frames."""
    wanted, differences = [resized(rgb, THUMBNAIL).astype(np.float32) for rgb in keys.get("source", ())], list[list[float]]()

    def compared() -> Iterator[Picture]:
        for rgb in checked_frames(track(frames, "finding keys and cuts", len(frames) if isinstance(frames, Recording) else None)):
            thumbnail = resized(rgb, THUMBNAIL)
            differences.append([_difference(key, thumbnail) for key in wanted])
            yield rgb

    cuts = scene_cuts.shots(compared(), finding.scene_threshold or np.inf, ignore_flashes=finding.ignore_flashes)
    found = {}
    for number, of_key in enumerate(np.transpose(differences)):
        if np.isfinite(of_key.min()):
            equal = np.flatnonzero(of_key == of_key.min())  # several, if frames are repeated
            found[int(equal[np.abs(equal - keys["frames"][number]).argmin()])] = number
    return scene_cuts.between(cuts, len(differences)), found


def _difference(key: np.ndarray, frame: Picture) -> float:
    """Compares the thumbnail of the frame of a key with another one. Returns infinity if they show different frames.

    The frame of the key may have been read too dark, and with other colours at edges: see `source.accurate_colours`.
    """
    difference = frame - key
    offset = difference.mean(axis=(0, 1)).clip(0, READER_ERROR)
    mean = float(np.abs(difference - offset).mean())
    largest = np.abs(cv2.cvtColor(difference, cv2.COLOR_RGB2GRAY)).max()
    if mean >= MEAN_DIFFERENCE or largest >= LARGEST_DIFFERENCE:
        return np.inf
    return mean + OFFSET_WEIGHT * float(offset.mean())


def _reader(frames: Iterable[Picture]) -> Callable[[range], Iterable[Picture]]:
    if isinstance(frames, Recording):
        return frames.read
    if hasattr(frames, "__getitem__"):
        return lambda span: (np.asarray(frames[t]) for t in span)
    return lambda span: map(np.asarray, islice(frames, span.start, span.stop))
