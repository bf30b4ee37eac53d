"""The stage `clips` of a cut-out person: a box that follows them, before a screen of one colour."""

from dataclasses import replace
from fractions import Fraction
from pathlib import Path

from pipeline import params
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import video
from pipeline.io.annotations.mask_files import read_mask
from pipeline.io.file_order import likeliest_numbers
from pipeline.preprocessing.clips.clips import write_clips
from pipeline.preprocessing.clips.planning import count_test_frames, plan_clips
from pipeline.preprocessing.clips.sources import Footage, SourceFrame, SourceSequence, open_sequence
from vid2vid_apps.person.figure import identity
from vid2vid_apps.person.figure.cut_out import PersonCutter
from vid2vid_apps.person.figure.identity import Marked
from vid2vid_apps.person.figure.tracked import TrackedPersonCutter


def run_sequence(sequence: SourceSequence, root: Path, p: params.Clips, context: StageContext) -> None:
    footage, marked = _open_with_mask(sequence, root)
    test_frames = sequence.parameters["test_frames"]
    train_frames = footage.num_frames - count_test_frames(footage, test_frames, p)
    planned = plan_clips(footage, test_frames, p, sequence.name)
    cutter = PersonCutter(
        sequence.files[0], footage, [frames for _, frames in planned], train_frames=train_frames, marked=marked
    )
    in_boxes = _footage_in_boxes(cutter, sequence, context.made_by.get("device", "cpu"))
    write_clips(sequence, in_boxes, planned, out=context.out, p=p, made_by=context.made_by)


def trial_frames(sequence: SourceSequence, root: Path, length: int, device: str) -> tuple[range, Footage]:
    """Chooses a few frames that show the person, and looks at no others."""
    footage, marked = _open_with_mask(sequence, root)
    seen = list(identity.survey(footage, marked)) or [0]
    frames = range(footage.num_frames)[: seen[len(seen) // 2] + length][-length:]
    return frames, _footage_in_boxes(
        PersonCutter(sequence.files[0], footage, [frames], marked=marked), sequence, device
    )


def _open_with_mask(sequence: SourceSequence, root: Path) -> tuple[Footage, Marked | None]:
    footage = open_sequence(sequence, root)
    if "mask" not in sequence.folders:
        return footage, None
    return footage, read_given_mask(sequence.folders["mask"], root / sequence.files[0], footage)


def _footage_in_boxes(cutter: PersonCutter, sequence: SourceSequence, device: str) -> Footage:
    outlined = TrackedPersonCutter(cutter, device) if sequence.parameters.get("real_pixels") else cutter
    frames = (SourceFrame(rgb, keypoints=keypoints) for rgb, keypoints in outlined.in_boxes())
    return replace(cutter.footage, frames=frames, truth=frozenset({"keypoints"}), write_more=outlined.write)


def read_given_mask(file: Path, path: Path, footage: Footage) -> Marked:
    """Returns a frame of the footage, and the mask for it.

    The name of the file has the number of that frame in the video at `path`.
    """
    whole, numbers = video.properties(path), footage.numbers or range(footage.num_frames)
    speed = Fraction(footage.frames_per_second) / Fraction(whole.frames_per_second)
    wanted = [round(number * speed) for number in likeliest_numbers(file.name)[:1]]
    if not wanted or wanted[0] >= whole.num_frames * speed:
        raise InputError(
            f"{file} needs the number of its frame in its name, 0 to {whole.num_frames - 1}: "
            "rename it, as in mask_0012.png"
        )
    if wanted[0] not in numbers:
        raise InputError(
            f"{file} is for a frame that source.frame_range or skip_fades leaves out: paint the mask for another frame"
        )
    top, bottom, left, right = footage.bars or (0, 0, 0, 0)
    mask = read_mask(file, (whole.width, whole.height))
    return Marked(numbers.index(wanted[0]), mask[top : whole.height - bottom, left : whole.width - right].copy())
