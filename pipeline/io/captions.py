"""Collects the captions of videos, and finds the caption of a clip.

The caption of VIDEO.mp4 is in VIDEO.txt, or else in a table, which may have one for each scene: see video_tables.py.

The stage `clips` collects them outside of all keys, so an edit computes nothing again.
"""

import json
from collections.abc import Mapping, Sequence
from fractions import Fraction
from pathlib import Path

import numpy as np

from pipeline import paths
from pipeline.errors import InputError, as_input_error, format_names
from pipeline.io import manifest, outputs, tables, video, video_tables
from pipeline.io.manifest import Row
from pipeline.io.video.frame_rate import TIME_TOLERANCE
from pipeline.io.video_tables import VideoSegment
from pipeline.progress import notice

FILE = "captions.json"

Caption = str | list[tuple[int, int, str]]
"""The text for a whole sequence, or for each scene its first frame, the frame after its last, and its text.

These frames are counted like `first_frame` of a clip. Where scenes overlap, the first in the list counts.
"""

CUT_TOLERANCE = 2
"""A file that was cut from a longer video may have this many frames more than was asked for."""


def write(
    clips_folder: Path, root: Path, *, videos: Mapping[str, str], files: Sequence[str], frames_per_second: float | None
) -> None:
    """Writes the captions of the clips in the manifest, unless there are none.

    Takes the video of each sequence, and the files among which tables are looked for. All are in `root`.
    `frames_per_second` is the setting of the source.
    """
    scenes = video_tables.read(root, files).scenes
    clips: dict[str, list[Row]] = {}
    for clip in manifest.read(clips_folder):
        clips.setdefault(clip["sequence"], []).append(clip)
    captions: dict[str, Caption] = {}
    for sequence, file in videos.items():
        caption: Caption = _read_caption_file(root / file)
        if not caption and file in scenes and sequence in clips:
            caption = _scene_captions(scenes[file], clips[sequence], root / file, frames_per_second)
        if caption:
            captions[sequence] = caption
    if outside := [
        clip["clip"] for name in captions for clip in clips.get(name, ()) if not clip_caption(captions, clip)
    ]:
        notice(
            f"warning: no caption for {format_names(outside)}, whose middle is in no scene of the table: "
            "add a row for these frames"
        )
    if captions:
        with outputs.replacing(clips_folder / FILE) as new:
            new.write_text(json.dumps(captions, ensure_ascii=False, indent=1), encoding="utf-8")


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
    return next((text for first, stop, text in caption if first <= middle < stop), "")


def _read_caption_file(path: Path) -> str:
    """Returns the text of VIDEO.txt on one line, or an empty string."""
    try:
        file = paths.caption(path)
        return " ".join(tables.read_text(file).split()) if file else ""
    except InputError as problem:  # no stage needs it
        notice(f"warning: a caption is left out: {problem}")
        return ""


def _scene_captions(
    scenes: Mapping[VideoSegment, str], clips: list[Row], path: Path, frames_per_second: float | None
) -> Caption:
    """Returns the caption of a video from its scenes in a table. Opens the video only if the table counts frames."""
    if [*scenes] == [video_tables.WHOLE_VIDEO]:
        return scenes[video_tables.WHOLE_VIDEO]
    num_frames = max(clip["first_frame"] + clip["num_frames"] for clip in clips)
    rate = float(Fraction(clips[0]["frames_per_second"]))
    # where each frame of the sequence is in the file, in each unit
    positions = {"seconds": np.arange(num_frames) / rate + TIME_TOLERANCE}
    if any(scene.unit == "frames" for scene in scenes):
        positions["frames"] = video.numbers_in_file(path, frames_per_second)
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
