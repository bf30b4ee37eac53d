"""Collects the captions of videos, and finds the caption of a clip.

The caption of VIDEO.mp4 is in VIDEO.txt, or else in a table, which may have one for each scene: see video_tables.py.

The stage `clips` collects them outside of all keys, so an edit recomputes nothing. The stage `captions` has those
of a model for the other clips.
"""

import json
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from fractions import Fraction
from pathlib import Path

import numpy as np

from pipeline import params, paths
from pipeline.errors import as_input_error, format_names
from pipeline.io import folders, manifest, outputs, video, video_tables
from pipeline.io.manifest import Row
from pipeline.io.tables import as_one_line
from pipeline.io.video.frame_rate import TIME_TOLERANCE, Cadence
from pipeline.io.video_tables import VideoSegment
from pipeline.runtime.progress import notice
from pipeline.runtime.text import read_text

FILE = "captions.json"
"""In the outputs of the stages `clips` and `captions`."""
OF_CLIP = "caption.txt"
"""In the folder of a clip: what a model has written."""
HOW_TO_ADD = "set `captions: {backend: transformers}` in the entry in params.yaml, and a model writes them"

Caption = str | list[tuple[int, int, str]]
"""The text for a whole sequence, or for each scene its first frame, the frame after its last, and its text.

These frames are counted like `first_frame` of a clip. The latest scene comes first, and counts if they overlap.
"""

CUT_TOLERANCE = 2
"""A file that was cut from a longer video may have this many frames more than was asked for."""


def write(
    clips_folder: Path,
    root: Path,
    *,
    videos: Mapping[str, str],
    files: Sequence[str],
    rates: Mapping[str, float | None],
    find_cadence: Callable[[Path], Cadence | None] = lambda path: None,
) -> None:
    """Writes the captions of the clips in the manifest, unless there are none.

    Takes the video of each sequence, and the files among which tables are looked for. All are in `root`.
    `rates`: the frame rate to which each sequence is converted, or None.
    `find_cadence` returns the repeats that the clips of a video leave out.
    """
    scenes = video_tables.read(root, files).scenes
    clips: dict[str, list[Row]] = {}
    for clip in manifest.read(clips_folder):
        clips.setdefault(clip["sequence"], []).append(clip)
    captions: dict[str, Caption] = {}
    for sequence, file in videos.items():
        caption: Caption = _read_caption_file(root / file)
        if not caption and file in scenes and sequence in clips:
            caption = _scene_captions(scenes[file], clips[sequence], root / file, rates[sequence], find_cadence)
        if caption:
            captions[sequence] = caption
    with_scenes = {videos[name]: clips[name] for name, caption in captions.items() if not isinstance(caption, str)}
    if short := [file for file, own in with_scenes.items() if _ends_before_a_scene(root / file, scenes[file], own)]:
        notice(
            f"warning: the table has scenes that begin after the end of {format_names(short)}: "
            "give times in seconds, not in milliseconds or frames, and count them from the start of this file"
        )
    if captions:
        _save(clips_folder, captions)


def with_own_captions(source: params.Source, first_files: Mapping[str, str], files: Sequence[str]) -> set[str]:
    """Returns the sequences for which the user has captions. Takes the first file of each, and all raw files."""
    if not isinstance(source, params.VideoFiles):
        return set()
    root = folders.root(paths.raw(source.path))
    listed = video_tables.read(root, files).captions
    return {name for name, file in first_files.items() if file in listed or _read_caption_file(root / file)}


def warn_of_gaps(clips_folder: Path) -> None:
    """Names the clips that have no caption, although other parts of their video have."""
    captions = read(clips_folder)
    clips = [clip for clip in manifest.read(clips_folder) if clip["sequence"] in captions]
    if outside := [clip["clip"] for clip in clips if not clip_caption(captions, clip)]:
        notice(
            f"warning: no caption for {format_names(outside)}, whose middle is in no scene of the table: "
            "add a row for these frames"
        )


def write_stage_table(output: Path, p: params.Captions) -> None:
    """Gathers the settings and the results of the stage `captions` in one file."""
    written = {clip: (output / clip / OF_CLIP).read_text(encoding="utf-8").strip() for clip in manifest.keys(output)}
    if empty := format_names([clip for clip in written if not written[clip]]):
        notice(f"warning: the model wrote no whole sentence for {empty}: allow more tokens, or add corrections")
    _save(output, {"settings": p.model_dump(mode="json", exclude_defaults=True), "written": written})


def is_outdated(dataset_folder: Path, p: params.Captions) -> bool:
    """Returns whether the stage `captions` has last run with other settings."""
    return p != _read_stage_table(dataset_folder)[0]


def _read_stage_table(dataset_folder: Path) -> tuple[params.Captions, dict[str, str]]:
    path = dataset_folder / "captions" / FILE
    with as_input_error(f"{path}: is damaged; delete it, and run the stage captions again"):
        table = json.loads(path.read_bytes()) if path.is_file() else {"settings": {}, "written": {}}
        return params.Captions(**table["settings"]), table["written"]


def _save(folder: Path, content: object) -> None:
    with outputs.replacing(folder / FILE) as new:
        new.write_text(json.dumps(content, ensure_ascii=False, indent=1), encoding="utf-8")


def for_clips(dataset_folder: Path, clips: Iterable[Row]) -> Iterator[tuple[str, str]]:
    """Yields the caption of each clip with its prefix, and the name of its model, which is empty for the user's own."""
    given = read(dataset_folder / "clips")
    p, written = _read_stage_table(dataset_folder)
    for clip in clips:
        own = p.corrections.get(clip["clip"]) or clip_caption(given, clip)
        text = own or written.get(clip["clip"], "")
        if text and not text.startswith(f"{p.prefix.strip()} "):
            text = f"{p.prefix} {text}"
        yield as_one_line(text), p.model_name if text and not own else ""


def read(clips_folder: Path) -> dict[str, Caption]:
    """Returns the captions by the name of the sequence."""
    path = clips_folder / FILE
    with as_input_error(f"{path}: is damaged; run the stage clips again"):
        stored = json.loads(path.read_bytes()) if path.is_file() else {}
        return {
            name: caption if isinstance(caption, str) else [*map(tuple, caption)] for name, caption in stored.items()
        }


def clip_caption(captions: Mapping[str, Caption], clip: Row) -> str:
    """Returns the caption of the middle frame, or an empty string. Takes a row of a manifest, or of `read_index`."""
    caption = captions.get(clip["sequence"], "")
    if isinstance(caption, str):
        return caption
    middle = clip["first_frame"] + clip.get("start", 0) + clip["num_frames"] // 2
    latest = bisect_left(caption, -middle, key=lambda scene: -scene[0])
    begun = (caption[number] for number in range(latest, len(caption)))
    return next((text for _, stop, text in begun if middle < stop), "")


def _read_caption_file(path: Path) -> str:
    """Returns the text of VIDEO.txt on one line, or an empty string."""
    file = paths.caption(path)
    return as_one_line(read_text(file)) if file else ""


def _ends_before_a_scene(path: Path, scenes: Iterable[VideoSegment], clips: list[Row]) -> bool:
    """Returns whether a scene begins after the end of the video. Opens that only if its clips cannot tell."""
    seconds = max(clip["first_frame"] + clip["num_frames"] for clip in clips) / Fraction(clips[0]["frames_per_second"])
    # A start in frames is a larger number than in seconds, so this test misses none.
    doubtful = [scene for scene in scenes if scene.start > seconds]
    if not doubtful:
        return False
    whole = video.properties(path)
    lengths = {"frames": whole.num_frames, "seconds": float(whole.num_frames / Fraction(whole.frames_per_second))}
    return any(scene.start > lengths[scene.unit] for scene in doubtful)


def _scene_captions(
    scenes: Mapping[VideoSegment, str],
    clips: list[Row],
    path: Path,
    frames_per_second: float | None,
    find_cadence: Callable[[Path], Cadence | None],
) -> Caption:
    """Returns the caption of a video from its scenes in a table. Opens the video only if the clips cannot tell."""
    if [*scenes] == [video_tables.WHOLE_VIDEO]:
        return scenes[video_tables.WHOLE_VIDEO]
    num_frames = max(clip["first_frame"] + clip["num_frames"] for clip in clips)
    if len(scenes) == 1 and next(iter(scenes)).start > 0 and path.is_file():  # the clips may end long before it does
        num_frames = max(num_frames, video.estimate_properties(path, frames_per_second).num_frames)
    rate = float(Fraction(clips[0]["frames_per_second"]))
    # where each frame of the sequence is in the file, in each unit
    positions = {"seconds": np.arange(num_frames) / rate + TIME_TOLERANCE}
    if any(scene.unit == "frames" for scene in scenes):
        positions["frames"] = video.numbers_in_file(path, frames_per_second, find_cadence(path))
    spans = []
    for scene, text in scenes.items():
        position = positions[scene.unit]
        video_length = position[-1 - CUT_TOLERANCE :][0]
        is_cut_to_scene = len(scenes) == 1 and scene.start > 0 and scene.end - scene.start >= video_length
        if is_cut_to_scene:
            notice("some videos are no longer than their only scene in the table, so all their clips get its caption")
            return text
        first, stop = np.searchsorted(position, [scene.start, scene.end]).tolist()
        spans.append((first, stop, text))
    return sorted(spans, key=lambda scene: (-scene[0], scene[1]))
