"""A generator that is a file: its checks, its cache keys, and its use after the training."""

import re
import shutil
from pathlib import Path
from textwrap import indent

import numpy as np
import pandas as pd
import pytest

import vid2vid
from flows.run import run
from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine.checks import generator_file
from pipeline.errors import InputError
from pipeline.inference import segments
from pipeline.inference.segments import InferenceState, MapStream
from pipeline.io import video
from pipeline.params.file import load
from tests.conftest import IN_PROCESS, change_params
from tests.support.custom_generators import EXAMPLES, write_generator
from tests.support.documents import custom_code
from tests.support.dry_runs import dry, outdated  # noqa: F401
from tests.support.video_frames import pan

RETURN, METHODS = "return frame, (frame,)", "# more methods"


def use(file, **train):
    shutil.copyfile(paths.CHECKOUT / paths.PARAMS, paths.PARAMS)
    change_params(paths.PARAMS, {"datasets": {"smoke": {"train": {"generator": {"file": str(file)}, **train}}}})


def problems():
    return "".join(generator_file.problems("smoke", load(paths.PARAMS), ["clips", "train"]))


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (RETURN, "return frame", r"forward must return \(frame, state\), not a tensor"),
        (RETURN, "return frame[..., 1:], None", r"a frame of the shape \(2, 3, 32, 64\), not .* \(2, 3, 32, 63\)"),
        (RETURN, "return frame, frame", "the state must be a tuple of tensors"),
        (RETURN, "return frame, (frame, frame[0])", r"state\[1\] must be a tensor with the batch first"),
        (RETURN, "return frame * 255, None", r"values in \[-1, 1\]"),
        (RETURN, "return frame.detach(), None", "has no gradient"),
        ("state[0]", "state[1]", "works: mine.py, line 13: IndexError"),
        ("return Mine(", "Mine(", "build must return a torch.nn.Module, not None"),
        ("width=4", "width", "does not fit its options in train.generator: missing .* 'width'"),
        ("def build", "def make", "no function `build`: docs/guide/custom-code.md"),
        ("return torch.optim", "torch.optim", "optimizer must return a torch.optim.Optimizer"),
        (METHODS, "def loss(self, maps, real): return real.mean()", "loss must return named terms"),
        (METHODS, "def loss(self, maps, real): return {'l1': real}", "the term l1 is a tensor of the shape"),
    ],
)
def test_a_mistake_is_named(project, old, new, expected):
    use(write_generator(Path("mine.py"), {old: new}))
    assert re.search(expected, problems())


def test_the_example_of_the_guide_passes_and_an_untracked_import_is_named(project, capsys):
    code, methods = custom_code("class Mine"), indent(custom_code("def optimizer", "py"), "    ")
    Path("my_layers.py").touch()
    Path("mine.py").write_text("import my_layers\n" + code.replace("\n\ndef build", f"\n{methods}\ndef build"))
    use("mine.py")
    assert problems() == ""
    assert "mine.py imports my_layers" in capsys.readouterr().err


def test_a_layer_that_the_optimizer_lacks_is_named(project, capsys):
    use(write_generator(Path("mine.py"), {"*self.sometimes.parameters(), ": ""}))
    assert problems() == ""
    assert "the optimizer lacks sometimes.weight" in capsys.readouterr().err


def test_a_refiner_is_refused(project):
    use("mine.py", refiner={"coarse_side": 32})
    with pytest.raises(InputError, match=r"train\.refiner does not work with train\.generator\.file"):
        load(paths.PARAMS).entry("smoke")


@pytest.mark.slow
def test_from_new_to_the_tables_and_an_exported_model(project, dry, monkeypatch):  # noqa: F811
    video.write_mp4(Path("pan.mp4"), pan(24), "15/1", 18)
    write_generator(Path("mine.py"))
    new = ["new", "pan.mp4", "--task", "edges", "--quick", "--generator"]
    assert not main([*new, str(EXAMPLES / "flow_matching.py"), "--name", "objective"])
    assert load(paths.PARAMS).entry("objective").train.ema_decay > 0
    assert not main([*new, "mine.py", "--name", "mine"])
    assert load(paths.PARAMS).entry("mine").train.generator.options == {"width": 4}
    tiny = {"clips": {"width": 64, "height": 48}, "train": {"step_share": 0.001}, "evaluate": {"pairs": 1}}
    tiny["tables"] = {"methods": ["vid2vid"]}
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"mine": tiny}})
    assert run("mine", "tables") == 0
    assert {"custom", "vid2vid"} == set(pd.read_csv(next(Path("reports").rglob("tables.csv")))["method"])

    assert not main(["export", "mine", "shared"])
    with pytest.raises(InputError, match=r"never runs code: read shared/own_files/mine\.py"):
        vid2vid.load("shared")
    model = vid2vid.load("shared", generator="shared/own_files/mine.py")
    assert not model.generator.network.module.training
    maps = [{"edge": np.eye(48, 64, t, np.uint8)} for t in range(5)]
    frames = np.stack([*model.generate(maps, seed=1)])
    assert np.array_equal(frames, [*vid2vid.load("mine").generate(maps, seed=1)])
    assert not np.array_equal(frames, [*model.generate(maps, seed=2)])
    monkeypatch.setattr(segments, "SEGMENT_FRAMES", 2)
    stream = MapStream(5, lambda state: ((one, False) for one in model._convert_maps(maps)))
    assert np.array_equal(frames, [rgb for part in model.generate_segments(stream, InferenceState(1)) for rgb in part])
    with pytest.raises(SystemExit, match="has a custom generator"):
        main(["export", "shared", "page", "--onnx"])

    write_generator(Path("mine.py"), {"0.5": "0.4"})
    changed = outdated(dry("mine", "tables"))
    assert changed.keys() == {"train", "methods", "tables"}
    assert "mine.py" in changed["train"][1] and changed["methods"][0].startswith("1 of 2")
