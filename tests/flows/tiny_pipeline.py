"""`python -m tests.flows.tiny_pipeline STAGE --dataset D`: like flows.stage, but with six fast stages for text files.

With `run` in place of a stage, it is like `vid2vid run`.

Each text file is a clip. Its text can make a stage wait or fail:
    slow ...    `clips` waits until a file `go` exists
    waits       `segmentation` waits until `optical_flow` has an output
    unusable    `clips` raises BadFootage
    bad         `segmentation` raises InputError
    unlucky     `segmentation` raises RuntimeError, but only the first time
    broken      `segmentation` raises RuntimeError
    odd ...     `segmentation` gives a notice with a warning, and a warning of Python

So can a file in the project:
    refuse-settings    each stage refuses its settings
    refuse-maps        `train` raises InputError in the second process
    endless-training   `train` does not end
"""

import os
import sys
import time
import warnings
from pathlib import Path

import pandas as pd

from pipeline.__main__ import main
from pipeline.context import StageContext
from pipeline.engine import sequence_jobs, stages
from pipeline.engine.checks import duplicates, preflight
from pipeline.engine.declaration import Need, Stage
from pipeline.errors import BadFootage, InputError
from pipeline.preprocessing.clips.sources import SourceSequence
from pipeline.runtime import fingerprint
from pipeline.runtime.progress import notice
from tests.support.processes import wait_for


def clips(sequence: SourceSequence, root: Path, context: StageContext) -> None:
    text = (root / sequence.files[0]).read_text()
    if text.startswith("slow"):
        Path("slow").touch()
        while not Path("go").exists():
            time.sleep(0.1)
    if text == "unusable":
        raise BadFootage(f"{sequence.files[0]}: is no video")
    _write(context.out / sequence.name, text)
    row = {
        "clip": sequence.name,
        "split": "train",
        "sequence": sequence.name,
        "first_frame": 0,
        "num_frames": 1,
        "frames_per_second": "1/1",
    }
    pd.DataFrame([{**row, "width": 1, "height": 1, "labelled": 0}]).to_csv(context.out / "clips.csv", index=False)


def segmentation(clips: Path, context: StageContext) -> None:
    text = _read(clips)
    if text == "waits":
        wait_for(lambda: any(Path().glob("data/*/optical_flow/manifest.csv")), 60)
    if text == "bad":
        raise InputError("the labels are upside down")
    if text.startswith("odd"):
        notice("warning: the labels are odd\nin two lines")
        warnings.warn("an old function", FutureWarning, stacklevel=1)
    if text == "broken":
        raise RuntimeError("a lasting error")
    if text == "unlucky" and not Path("attempted").exists():
        Path("attempted").touch()
        raise RuntimeError("a temporary error")
    _write(context.out, text)


def optical_flow(clips: Path, context: StageContext) -> None:
    with Path("workers.txt").open("a") as file:
        print(os.getpid(), file=file)
    _write(context.out, _read(clips))


def dataset(clips: Path, segmentation: Path, optical_flow: Path, context: StageContext) -> None:
    _write(
        context.out,
        "".join(file.read_text() for folder in (segmentation, optical_flow) for file in sorted(folder.glob("*/text"))),
    )


def quality_page(clips: Path, context: StageContext) -> None:
    _write(context.out, "all is well")
    (context.out / "index.html").write_text("all is well")  # the flows take a page without it for incomplete


def train(clips: Path, dataset: Path, context: StageContext) -> None:
    """Writes the sum of the process numbers, counted from 1."""
    import torch
    from accelerate import PartialState

    process = PartialState(cpu=context.device == "cpu")
    if Path("refuse-maps").exists() and process.process_index == 1:
        raise InputError("the maps are upside down")
    if Path("endless-training").exists():
        Path(f"training{process.process_index}").touch()
        time.sleep(600)
    total = torch.tensor(process.process_index + 1)
    torch.distributed.all_reduce(total)
    _write(context.out, f"{total} by {process.num_processes}, written by {process.process_index}")


def _read(folder: Path) -> str:
    return (folder / "text").read_text()


def _write(folder: Path, text: str) -> None:
    folder.mkdir(exist_ok=True)
    (folder / "text").write_text(text)


def nothing_is_missing(*_: object, **__: object) -> None:
    if Path("refuse-settings").exists():
        raise InputError("the batch is too small")


def tiny(name: str, per: str, *inputs: str, **others: object) -> Stage:
    return Stage(name, f"tests.flows.tiny_pipeline:{name}", per, inputs, **others)


# At import, so that worker processes have the same stages.
stages.STAGES.clear()
for tiny_stage in (
    tiny("clips", "sequence", needs=(Need.ROOT,), version=2),
    tiny("segmentation", "clip", "clips"),
    tiny("optical_flow", "clip", "clips"),
    tiny("quality_page", "dataset", "clips", page_title="Data quality"),
    tiny("dataset", "dataset", "clips", "segmentation", "optical_flow"),
    tiny("train", "dataset", "clips", "dataset", uses_device=True, trains_generator=True),
):
    stages.STAGES[tiny_stage.name] = tiny_stage
fingerprint.reached_modules = lambda *_, **__: []
sequence_jobs.find_sequences = lambda source, files: [
    SourceSequence(Path(file).stem, source.kind, (file,), {}) for file in files
]
duplicates.find = lambda dataset, source, sequences, hashes: duplicates.Duplicates([*sequences], {})
preflight.check = preflight.check_stages = preflight.require = nothing_is_missing

if __name__ == "__main__":
    import tests.flows.tiny_pipeline  # noqa: F401  (other processes find the classes of its jobs under this name)

    main(sys.argv[1:] if sys.argv[1] == "run" else ["stage", *sys.argv[1:]])
