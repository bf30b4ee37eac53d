"""large.zip: frames of a clip at the size of the footage, if the dataset has `clips.full_size`.

A test clip has its first frames there, up to `clips.large_test_frames`.
A training clip has those that can become references: see vid2vid_apps/place/detail/.
"""

from collections.abc import Iterator
from pathlib import Path

from pipeline import params
from pipeline.context import StageContext
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.preprocessing.clips.clips import write_clips
from pipeline.preprocessing.clips.fit import fit
from pipeline.preprocessing.clips.planning import plan_clips
from pipeline.preprocessing.clips.sources import SourceFrame, SourceSequence, open_sequence
from pipeline.vision.fitting import crop_box

FILE = "large.zip"
FEWEST_TEST_FRAMES = 10


def run_sequence(sequence: SourceSequence, root: Path, p: params.Clips, context: StageContext) -> None:
    """Runs the stage `clips` for one sequence, and also writes large.zip for each clip."""
    footage = open_sequence(sequence, root)
    planned = plan_clips(footage, sequence.parameters["test_frames"], p, sequence.name)
    num_tests = max(1, sum(split == "test" for split, _ in planned))
    most = max(FEWEST_TEST_FRAMES, p.large_test_frames // num_tests) if p.large_test_frames else None

    def store_large_frames(number: int, frames: Iterator[SourceFrame], clip: Path) -> Iterator[SourceFrame]:
        split, times = planned[number]
        chosen = range(len(times))[:most] if split == "test" else _reference_frames(planned[number:], p.reference_every)
        with arrays.writing(clip / FILE, {"frames": list(chosen)}) as writer:
            for t, frame in enumerate(frames):
                if t in chosen:
                    writer.append("rgb", _at_full_size(frame, p, sequence.name))
                yield frame

    write_clips(sequence, footage, planned, out=context.out, p=p, made_by=context.made_by, tap=store_large_frames)


def _reference_frames(remaining: list[tuple[str, range]], every: int) -> range:
    """Returns which frames of the first of these clips are stored at full size.

    They are counted back from the last training frame.
    """
    frames_left = sum(len(frames) for split, frames in remaining if split == "train")
    return range((frames_left - 1) % every, len(remaining[0][1]), every)


def _at_full_size(frame: SourceFrame, p: params.Clips, name: str) -> Picture:
    assert p.full_size
    box = crop_box(frame.rgb.shape[1], frame.rgb.shape[0], p.crop, name)
    return fit(SourceFrame(frame.rgb), box, p.full_size[0], p.full_size[1], p.full_size).rgb


def stored_numbers(clip: Path) -> list[int]:
    """Returns which frames of the clip in this folder are stored."""
    return arrays.reading(clip / FILE).attributes["frames"] if (clip / FILE).is_file() else []


def read(clip: Path) -> arrays.ArrayView:
    """Returns the stored frames. The folder may also be that of a synthesized clip."""
    return arrays.reading(clip / FILE)["rgb"]
