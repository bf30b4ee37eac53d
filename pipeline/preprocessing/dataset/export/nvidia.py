"""`--for nvidia`: folders of images that suit the loaders of NVIDIA/vid2vid. Their rules are in its folder data/."""

import shlex
from dataclasses import dataclass, replace
from math import ceil

import numpy as np

from pipeline.errors import InputError, format_names
from pipeline.io import palettes
from pipeline.preprocessing.dataset.export.clips import Export, ExportClip
from pipeline.runtime.frame_lists import consecutive_ranges

PAST_FRAMES = 2
"""A sample has this many frames before those that are generated."""
SAMPLE_FRAMES = 6
"""The value of --n_frames_total in the printed command, if a clip is long enough for it."""
FACE_CROP = 2.5
"""The loader crops a square of this many widths of the landmarks.
If that exceeds the frame, its sketch is wrong, without an error."""
STRIP_STEP = 32
"""For poses, the loader keeps a quarter of the width on each side of the middle, rounded down to a multiple of this."""
BODY_MARGIN = 0.05
"""Around the keypoints, as a share of the frame's height."""
SIZE_STEP = 64
"""FlowNet2 needs multiples of this."""
NUMPY_REMARK = (
    "With a current NumPy, NVIDIA's data/keypoint2img.py needs int() around the last argument of np.linspace."
)


@dataclass(frozen=True)
class Mode:
    """How NVIDIA's code is to read the exported folders."""

    options: str
    """The options of both train.py and test.py."""
    remarks: tuple[str, ...] = ()


def write(export: Export, control: str | None) -> list[str]:
    """Writes the folders for one kind of map. Returns lines for the user: a summary, remarks, and NVIDIA's commands."""
    control = export.control(control, ("segmentation", "pose", "edges"))
    is_face = control == "edges" and "landmarks" in export.clips[0].views()
    clips = export.clips
    if is_face or control == "pose":
        clips = [_longest_stretch_with_person(clip, is_face=is_face) for clip in clips]
    export = replace(export, clips=[clip for clip in clips if len(clip.times) > PAST_FRAMES])
    lengths = [len(clip.times) for clip in export.clips if clip.row["split"] == "train"]
    if not lengths:
        raise InputError(
            f"NVIDIA/vid2vid needs {PAST_FRAMES + 1} frames in a row with maps: "
            "raise clips.frames, or choose another --control"
        )
    if is_face:
        mode = _write_faces(export)
    elif control == "segmentation":
        mode = _write_labels(export)
    elif control == "pose":
        mode = _write_poses(export)
    else:
        mode = _write_pictures(export, control)
    lines = [f"{export.summary()}, with the maps of {control}.", *mode.remarks]
    if short := [clip.name for clip in clips if len(clip.times) <= PAST_FRAMES]:
        lines.append(f"These clips are too short or show nobody, and are left out: {format_names(short)}.")
    options = f"{shlex.join(['--name', export.folder.name, '--dataroot', str(export.folder.resolve())])} {mode.options}"
    lines += [
        "In NVIDIA/vid2vid:",
        f"  python train.py {options} --n_frames_total {min(SAMPLE_FRAMES, max(lengths) - PAST_FRAMES)}",
    ]
    if len(lengths) < len(export.clips):
        lines.append(f"  python test.py {options}" + ("" if control == "pose" else " --use_real_img"))
    return lines


def _load_size(side: float) -> int:
    """Returns the value of --loadSize: the nearest multiple of SIZE_STEP, but at least twice that step."""
    return max(2, round(side / SIZE_STEP)) * SIZE_STEP


def _write_labels(export: Export) -> Mode:
    """Writes the frames with their label maps.

    The model has a channel for each id below --label_nc, so pixels without a label get the first free id.
    """
    first = export.clips[0]
    palette, has_instances = first.maps.kind.palette, "instance" in first.views()
    assert palette
    free = palette.num_labels

    def write_clip(clip: ExportClip) -> None:
        clip.write_files(export.out, "rgb", clip.with_background())
        clip.write_files(export.out, "label", (np.minimum(label, free) for label in clip.read("label")))
        if has_instances:
            clip.write_files(export.out, "instance")

    export.map_clips(write_clip)
    palettes.save(replace(palette, void=(free,)), export.out / "palette.yaml")
    options = f"--label_nc {free + 1} --loadSize {_load_size(first.row['width'])}"
    if has_instances:
        options += " --use_instance"
    if foreground := palette.foreground or palette.things:
        options += f" --fg --fg_labels {','.join(map(str, foreground))}"
    return Mode(options, (f"Pixels without a label have the id {free}.",))


def _write_pictures(export: Export, control: str) -> Mode:
    """Writes the frames with a picture of each map, in RGB: the loader fails on grey pictures."""

    def write_clip(clip: ExportClip) -> None:
        clip.write_files(export.out, "rgb", clip.with_background())
        # The maps are stored in the format of frames ("rgb"), but in SPLIT_A/, where the loader looks for its inputs.
        clip.write_files(export.out, "rgb", clip.pictures(control), suffix="A")

    export.map_clips(write_clip)
    return Mode(f"--label_nc 0 --input_nc 3 --loadSize {_load_size(export.clips[0].row['width'])}")


def _longest_stretch_with_person(clip: ExportClip, *, is_face: bool) -> ExportClip:
    """Returns the longest part in which all frames have landmarks, or a pose."""
    if is_face:
        shown = [t for t, points in zip(clip.times, clip.read("landmarks"), strict=True) if not np.isnan(points).any()]
    else:
        shown = sorted(set(clip.times) - set(clip.maps.files()["pose"].attributes.get("empty", ())))
    return replace(clip, times=max(consecutive_ranges(shown), key=len, default=range(0)))


def _write_faces(export: Export) -> Mode:
    """Writes the frames with their landmarks. Pads them if the loader would crop beyond their border."""
    width, height = export.clips[0].row["width"], export.clips[0].row["height"]
    widest_face = max(float(np.ptp(points[:, 0])) for clip in export.clips for points in clip.read("landmarks"))
    crop = FACE_CROP * (1 + widest_face)
    left, top = (max(0, ceil((crop - side) / 2)) for side in (width, height))

    def write_clip(clip: ExportClip) -> None:
        frames = (np.pad(rgb, ((top, top), (left, left), (0, 0)), mode="edge") for rgb in clip.read("rgb"))
        clip.write_files(export.out, "rgb", frames, suffix="img")
        clip.write_files(
            export.out, "landmarks", (points + np.array([left, top], np.float32) for points in clip.read("landmarks"))
        )

    export.map_clips(write_clip)
    remarks = [NUMPY_REMARK]
    if left or top:
        factor = ceil(10 * crop / min(width, height)) / 10  # rounded up to tenths
        advice = f"For real pixels, crop {factor} times as wide: with --task face, that is source.face_enlarge."
        remarks.insert(
            0,
            f"The loader crops more than the frames show, so their border is repeated by {max(left, top)} pixels. "
            f"{advice}",
        )
    return Mode(f"--dataset_mode face --input_nc 15 --loadSize {_load_size(crop)}", tuple(remarks))


def _write_poses(export: Export) -> Mode:
    """Writes the frames with their poses. Widens them until everybody is in the strip that the loader keeps."""
    first = export.clips[0]
    width, height = first.row["width"], first.row["height"]
    kinds = first.views().keys() & {"keypoints", "iuv"}
    reach = width / 2  # how many pixels must be kept on each side of the middle
    if "keypoints" in kinds:
        seen = (people[people[..., 2] > 0] for clip in export.clips for people in clip.read("keypoints"))
        farthest = max(float(np.abs(points[:, 0] - width / 2).max(initial=0)) for points in seen)
        reach = min(reach, BODY_MARGIN * height + farthest)
    step = STRIP_STEP * height / _load_size(height)  # before the loader scales the frames
    reach_in_whole_steps = ceil(reach / step) * step
    needed_half_width = 2 * reach_in_whole_steps  # the loader keeps only the inner half of each side
    margin = max(0, ceil(needed_half_width - width / 2))

    def write_clip(clip: ExportClip) -> None:
        clip.write_files(export.out, "rgb", clip.with_background(margin), suffix="img")
        if "keypoints" in kinds:
            clip.write_files(
                export.out, "keypoints", (_move_right(people, margin) for people in clip.read("keypoints"))
            )
        if "iuv" in kinds:
            clip.write_files(
                export.out, "iuv", (np.pad(iuv, ((0, 0), (margin, margin), (0, 0))) for iuv in clip.read("iuv"))
            )

    export.map_clips(write_clip)
    only = ""
    if len(kinds) < 2:
        only = " --openpose_only" if "keypoints" in kinds else " --densepose_only"
    size = f"--resize_or_crop scaleHeight --loadSize {_load_size(height)}"
    remarks = [NUMPY_REMARK]
    if margin:
        remarks.insert(
            0, f"The loader keeps only the middle half, so the frames are wider by {margin} pixels on each side."
        )
    return Mode(f"--dataset_mode pose{only} --input_nc {3 * len(kinds)} {size} --no_first_img", tuple(remarks))


def _move_right(people: np.ndarray, pixels: int) -> np.ndarray:
    """Moves the detected keypoints (x, y, score) to the right. Those with a score of 0 stay where they are."""
    is_detected = people[..., 2:] > 0
    moved: np.ndarray = people + np.array([pixels, 0, 0], np.float32) * is_detected
    return moved
