"""Turns the footage of a video into that of its cut-out person."""

from dataclasses import replace
from fractions import Fraction
from pathlib import Path

from pipeline.apps.edit.keyframes.files import likeliest_numbers
from pipeline.apps.edit.things.mask_files import read_mask
from pipeline.apps.person.figure import identity
from pipeline.apps.person.figure.cut_out import CutOut
from pipeline.apps.person.figure.identity import Marked
from pipeline.apps.person.figure.nearest_person import NearestPerson
from pipeline.apps.person.figure.tracked import Tracked
from pipeline.clips.sources import Footage, Item, SourceFrame
from pipeline.errors import InputError
from pipeline.io import video


def of_person(footage: Footage, item: Item, root: Path) -> Footage:
    """The person is looked for once the frames of the clips are known."""
    name, test_frames = item.files[0], item.parameters["test_frames"]
    marked = given_mask(item.folders["mask"], root / name, footage) if "mask" in item.folders else None

    def in_boxes(person: CutOut, device: str) -> Footage:
        cut = Tracked(person, device) if item.parameters.get("real_pixels") else person
        frames = (SourceFrame(rgb, keypoints=keypoints) for rgb, keypoints in cut.in_boxes())
        return replace(footage, frames=frames, truth=frozenset({"keypoints"}), write_more=cut.write)

    def for_clips(clips: list[range], device: str) -> Footage:
        cls = CutOut if item.parameters.get("same_person") else NearestPerson
        train_frames = 0 if test_frames == "all" else footage.num_frames - test_frames
        return in_boxes(cls(name, footage, clips, train_frames=train_frames, marked=marked), device)

    def for_trial(length: int, device: str) -> tuple[range, Footage]:
        seen = list(identity.survey(footage, marked)) or [0]
        start = min(seen[len(seen) // 2], footage.num_frames - length)
        frames = range(start, start + length)
        return frames, in_boxes(CutOut(name, footage, [frames], marked=marked), device)

    return replace(footage, for_clips=for_clips, for_trial=for_trial)


def given_mask(file: Path, path: Path, footage: Footage) -> Marked:
    """Returns a frame of the footage, and the mask for it. The name of the file has the number of that frame in the video at `path`."""
    whole, numbers = video.properties(path), footage.numbers or range(footage.num_frames)
    speed = Fraction(footage.frames_per_second) / Fraction(whole.frames_per_second)
    wanted = [round(number * speed) for number in likeliest_numbers(file.name)[:1]]
    if not wanted or wanted[0] >= whole.num_frames * speed:
        raise InputError(f"{file} needs the number of its frame in its name, 0 to {whole.num_frames - 1}: rename it, as in mask_0012.png")
    if wanted[0] not in numbers:
        raise InputError(f"{file} is for a frame that source.frame_range or skip_fades leaves out: paint the mask for another frame")
    top, bottom, left, right = footage.bars or (0, 0, 0, 0)
    mask = read_mask(file, (whole.width, whole.height))
    return Marked(numbers.index(wanted[0]), mask[top : whole.height - bottom, left : whole.width - right].copy())
