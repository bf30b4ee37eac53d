"""`--for diffusion`: a folder for each split, for DiffSynth-Studio, musubi-tuner and Hugging Face's `videofolder`."""

import json
import shlex
from collections.abc import Iterator
from functools import partial
from itertools import compress
from pathlib import Path

import tomlkit

from pipeline.errors import format_names
from pipeline.io import arrays
from pipeline.preprocessing.clips import repeats
from pipeline.preprocessing.dataset.export.clips import Export, ExportClip, stored_settings

TABLE = "metadata.jsonl"
"""From a CSV file, these programs would read an empty caption as NaN, and 007 as a number."""
CONFIG = "dataset.toml"
FRAME_STEP = 4
"""The trainers take a multiple of this many frames, plus one."""
SIZE_STEP = 16
"""The trainers take frames whose sides are multiples of this many pixels."""


def write(export: Export, control: str | None) -> list[str]:
    control = export.control(control, ("control", "pose", "segmentation", "edges", "depth"))
    rows, are_frozen = zip(*export.map_clips(partial(_write_clip, export.out, control)), strict=True)
    frozen = [clip.name for clip in compress(export.clips, are_frozen)]
    if any(clip.row["caption_model"] for clip in export.clips):
        for row, clip in zip(rows, export.clips, strict=True):
            row["caption_model"] = clip.row["caption_model"]
    longest = max(len(clip.times) for clip in export.clips if clip.row["split"] == "train")
    frames = longest - (longest - 1) % FRAME_STEP
    width, height = (export.clips[0].row[side] // SIZE_STEP * SIZE_STEP for side in ("width", "height"))
    folder = export.folder.resolve()
    for split in {clip.row["split"] for clip in export.clips}:
        own = [row for row, clip in zip(rows, export.clips, strict=True) if clip.row["split"] == split]
        (export.out / split / TABLE).write_text("".join(f"{json.dumps(row)}\n" for row in own))
        (export.out / split / CONFIG).write_text(
            _musubi_config(folder / split, control, frames=frames, size=[width, height]), encoding="utf-8"
        )
    files = shlex.join(
        ["--dataset_base_path", str(folder / "train"), "--dataset_metadata_path", str(folder / "train" / TABLE)]
    )
    size = f"--width {width} --height {height} --num_frames {frames}"
    return [
        f"{export.summary()}. The control videos are those in {control}/.",
        *_remarks(export, longest, frozen),
        "DiffSynth-Studio:",
        f"  {files} --data_file_keys video,control_video --extra_inputs control_video {size}",
        "musubi-tuner:",
        f"  --dataset_config {shlex.quote(str(folder / 'train' / CONFIG))}",
        "Hugging Face:",
        f"  datasets.load_dataset('videofolder', data_dir={str(folder)!r})",
    ]


def _write_clip(out: Path, control: str, clip: ExportClip) -> tuple[dict[str, str], bool]:
    """Writes the videos and the caption of a clip. Returns its row, and whether it is frozen.

    `videofolder` replaces a column X by the video in X_file_name, but only if X comes first.
    """
    folder, caption = out / clip.row["split"], clip.row["caption"]
    files = clip.write_videos(folder, clip.with_background())
    video = files.pop("video")
    (folder / video).with_suffix(".txt").write_text(caption, encoding="utf-8")
    others = {f"{name}_file_name": file for name, file in {"control_video": files[control], **files}.items()}
    row = {"video": video, "control_video": files[control], "prompt": caption, "file_name": video, **others}
    return row, _is_frozen(clip)


def _is_frozen(clip: ExportClip) -> bool:
    if stored_settings(arrays.reading(clip.folder / "frames.zip")).get("max_repeated"):  # the stage has looked at it
        return False
    repeat_counter = repeats.Repeats()
    for rgb in clip.read("rgb"):
        repeat_counter.add(rgb)
    return bool(repeat_counter.problem(repeats.FOR_TRAINERS))


def _musubi_config(folder: Path, control: str, *, frames: int, size: list[int]) -> str:
    """Returns the text of dataset.toml for musubi-tuner, which needs absolute paths. `full` keeps shorter clips."""
    general = {"resolution": size, "caption_extension": ".txt", "batch_size": 1, "enable_bucket": True}
    folders = {
        f"{name}_directory": str(folder / subfolder)
        for name, subfolder in {"video": "video", "control": control, "cache": ".cache"}.items()
    }
    dataset = {**folders, "frame_extraction": "full", "max_frames": frames}
    return tomlkit.dumps({"general": general, "datasets": [dataset]})


def _remarks(export: Export, frames: int, frozen: list[str]) -> Iterator[str]:
    first = export.clips[0].row
    if extra := (frames - 1) % FRAME_STEP:
        yield f"The trainers use {frames - extra} of {frames} frames: set clips.frames to 4 n + 1, such as 49 or 81."
    if first["width"] % SIZE_STEP or first["height"] % SIZE_STEP:
        yield (
            f"The trainers crop {first['width']}x{first['height']}: "
            f"set clips.width and clips.height to multiples of {SIZE_STEP}."
        )
    if shorter := [clip.name for clip in export.clips if clip.row["split"] == "train" and len(clip.times) < frames]:
        yield f"These clips are shorter, because some of their frames show nobody: {format_names(shorter)}."
    if empty := [
        clip.name for clip in export.clips if any(file.attributes.get("empty") for file in clip.maps.files().values())
    ]:
        yield f"The poses are black where nobody was found, in {format_names(empty)}: dataset.exclude leaves clips out."
    if frozen:
        yield f"These clips mostly repeat their frames: {format_names(frozen)}. clips.max_repeated leaves them out."
    if (pose := export.clips[0].maps.files().get("pose")) and "keypoints" in pose:
        if (people := stored_settings(pose).get("people")) != "all":
            yield f"pose.people is {people}, so further people have no pose: `all` gives everybody one."
        if export.clips[0].skeleton != "dwpose":
            yield "The poses have OpenPose's 24 limbs. For a model that has learned DWPose's, add --skeleton dwpose."
    yield from export.caption_notes()
