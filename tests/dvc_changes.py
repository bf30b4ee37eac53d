"""`python -m tests.dvc_changes`: after each kind of change, `dvc repro` computes what it did with release 0.16.0.

That release listed all inputs in `deps`. Two projects, one with each dvc.yaml, get the same changes one after the
other. DVC and the stages run in this process. It takes about 10 minutes.
"""

import io
import logging
import os
import re
import shutil
from collections.abc import Callable, Iterator
from contextlib import chdir, redirect_stderr, redirect_stdout
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest import mock

from dvc.repo import Repo

from flows import environment, stage
from pipeline import paths
from pipeline.engine.stages import STAGES
from pipeline.io import video
from pipeline.params import yaml_file
from pipeline.project import create
from tests.conftest import IN_PROCESS, REPOSITORY, change_params
from tests.support.stored_projects import RANKS
from tests.support.streets import frame

SMOKE = yaml_file.read(REPOSITORY / "params.yaml")["datasets"]["smoke"]
OWN = SMOKE | {
    "source": {
        "kind": "videos",
        "path": "raw",
        "test_videos": ["b.mp4"],
        "test_frames": 0,
        "scene_threshold": 3.0,
        "frames_per_second": None,
        "splits": None,
        "skip_fades": True,
    },
    "segmentation": {"weights_from": "smoke"},
    "instances": {"backend": None},
    "edges": {"backend": "edges.py"},
}
"""It has raw files and a custom backend, and takes its labels from the model of `smoke`."""
BACKEND = "def build():\n    return lambda rgb: {}\n"


def setting(dataset: str, /, **sections: object) -> Callable[[], None]:
    return partial(change_params, paths.PARAMS, {"datasets": {dataset: sections}})


def text(file: str, content: str) -> Callable[[], object]:
    return lambda: Path(file).write_text(content)


def footage(file: str, first: int) -> Callable[[], None]:
    return lambda: video.write_mp4(Path("raw", file), [*map(frame, range(first, first + 8))], "15/1", 18)


CHANGES: dict[str, Callable[[], object]] = {
    "first run": lambda: None,
    "nothing": lambda: None,
    "optical_flow, which empty instances would hide": setting("own", optical_flow={"options": {"preset": "fast"}}),
    "the same back, which DVC has in its run cache": setting("own", optical_flow={"options": {"preset": "medium"}}),
    "source: a test clip, which train would hide": setting("own", source={"test_videos": ["b.mp4", "c.mp4"]}),
    "a new raw file": footage("d.mp4", 30),
    "an edited raw file": footage("b.mp4", 40),
    "a caption file": text("raw/a.txt", "A street."),
    "a custom backend": text("edges.py", BACKEND.format("rgb[..., 1:2]")),
    "clips": setting("own", clips={"width": 32}),
    "segmentation_model of the other dataset": setting("smoke", segmentation_model={"steps": 3}),
    "segmentation": setting("own", segmentation={"votes": 1}),
    "instances": setting("smoke", instances={"min_pixels": 8}),
    "pose": setting("own", pose={"carry": 3}),
    "edges": setting("own", edges={"backend": "canny"}),
    "extra_maps, a new section": setting("own", extra_maps={"red": {"backend": "red.py", "input": False}}),
    "the backend of an extra map": text("red.py", BACKEND.format("rgb[..., 1:2]")),
    "captions, a new section": setting("own", captions={"backend": "caption.py"}),
    "captions": setting("own", captions={"prefix": "A video: "}),
    "quality_page": setting("own", quality_page={"clips": 1}),
    "dataset": setting("own", dataset={"min_frames": 6}),
    "train": setting("own", train={"steps": 2}),
    "weights": setting("own", train={"initial_weights": "start"}),
    "edited weights": lambda: _copy_model("own"),
    "train_image_generator": setting("own", train_image_generator={"enabled": True, "steps": 1, "batch_size": 1}),
    "synthesize": setting("own", synthesize={"crf": 30}),
    "evaluate": setting("own", evaluate={"pairs": 2}),
    "report": setting("own", report={"crf": 30}),
    "recompute": setting("own", recompute={"extra_maps": 1}),
    "a default": partial(change_params, paths.PARAMS, {"optical_flow": {"scale": 0.5}}),
}


def _copy_model(dataset: str) -> None:
    shutil.rmtree("start", ignore_errors=True)
    shutil.copytree(paths.networks(paths.stage(dataset, "train")), "start")


def _create(*, is_old: bool) -> None:
    create.create_if_missing()
    if is_old:
        shutil.copy(RANKS.folder / paths.DVC_YAML, paths.DVC_YAML)
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"smoke": SMOKE, "own": OWN}})
    Path("raw").mkdir()
    for number, name in enumerate("abc"):
        footage(f"{name}.mp4", 10 * number)()
    for name, result in {"edges": "rgb[..., :1]", "red": "rgb[..., :1]", "caption": "'A road.'"}.items():
        Path(f"{name}.py").write_text(BACKEND.format(result))


def _run_command(dvc_stage: object, **_: object) -> None:
    *_, name, _, dataset = dvc_stage.cmd.split()
    assert stage.run_command(name, dataset) == 0


def _results(*, is_old: bool) -> Iterator[tuple[list[str], dict[str, str]]]:
    """Yields, for each change, the stages that have computed something, and all manifests."""
    with TemporaryDirectory() as folder, chdir(folder), mock.patch("dvc.stage.run.cmd_run", _run_command):
        _create(is_old=is_old)
        for name, change in CHANGES.items():
            if name == "weights":
                _copy_model("own")
            change()
            with redirect_stdout(io.StringIO()) as printed, redirect_stderr(printed), Repo() as repo:
                try:
                    repo.reproduce(paths.DVC_YAML.name)
                except Exception as error:
                    raise SystemExit(f"{name}: {error}\n{printed.getvalue()}") from error
            manifests = (paths.manifest(paths.stage(dataset, one)) for dataset in ("smoke", "own") for one in STAGES)
            computed = sorted(re.findall(r"^(\S+: [1-9]\d*) computed", printed.getvalue(), re.MULTILINE))
            yield computed, {str(file): file.read_text() for file in manifests if file.is_file()}


def main() -> None:
    os.environ[environment.API_URL] = ""
    logging.getLogger("dvc").setLevel(logging.ERROR)
    for name, old, new in zip(CHANGES, [*_results(is_old=True)], _results(is_old=False), strict=True):
        print(f"{name}: {', '.join(new[0]) or 'nothing is computed'}", flush=True)
        assert new == old, old[0]


if __name__ == "__main__":
    main()
