"""A generator that is a file: its checks, its cache keys, and its use after the training."""

import re
import shutil
import subprocess
import sys
from pathlib import Path
from textwrap import indent

import numpy as np
import pandas as pd
import pytest

import vid2vid
from flows.run import run
from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine.checkpoints import model_records
from pipeline.engine.checks import custom_networks
from pipeline.errors import InputError
from pipeline.inference import private_files, provenance, segments
from pipeline.inference.custom_generator import CustomGenerator
from pipeline.inference.custom_loading import _with_copied_weights, weights_copy_name
from pipeline.inference.segments import InferenceState, MapStream
from pipeline.io import video
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.params.file import load
from pipeline.project.generator_choice import literal_options
from pipeline.runtime import user_code
from tests.conftest import IN_PROCESS, REPOSITORY, change_params
from tests.support.custom_generators import CLONED, write_cloned, write_generator
from tests.support.documents import custom_code
from tests.support.dry_runs import dry, outdated  # noqa: F401
from tests.support.video_frames import SOFT_EDGES, pan

RETURN, METHODS = "return frame, (frame,)", "# more methods"


OPTIMIZER = 'return torch.optim.AdamW([{"params": self.body.parameters()}, {"params": slow, "lr": 0.001}], lr=0.01)'
EXTRA_STATE = """gain = 1.0
    def get_extra_state(self): return {value}
    def set_extra_state(self, state): self.gain = state["gain"]"""
USES_EXTRA_STATE = "self.gain *= 0.8 if self.training else 1; return frame * self.gain, (frame,)"
COUNTING_LOSS = """calls = 0
    def loss(self, maps, real):
        self.calls += 1
        return {"l1": (self(maps[:, 0], None)[0] - real[:, 0]).abs().mean() * self.calls}"""
ORDERED = """mine = Mine(map_channels, width)
    mine.sometimes.register_forward_hook(lambda _, __, x: x * next(iter(gains.values())))
    return mine"""


@pytest.fixture(autouse=True)
def own_import_path(monkeypatch):
    """The folder of a generator stays on the path, for what `forward` imports."""
    monkeypatch.setattr("sys.path", [*sys.path])


def scheduled(scheduler, result="o, s"):
    return f"o = torch.optim.AdamW(self.parameters()); s = torch.optim.lr_scheduler.{scheduler}; return {result}"


def change_generator(**settings):
    change_params(paths.PARAMS, {"datasets": {"smoke": {"train": {"generator": settings}}}})


def use(file, **train):
    shutil.copyfile(paths.CHECKOUT / paths.PARAMS, paths.PARAMS)
    change_params(paths.PARAMS, {"datasets": {"smoke": {"train": {"generator": {"file": str(file)}, **train}}}})


def check():
    """Returns the lines of the check, which runs in this process here."""
    p = load(paths.PARAMS).entry("smoke").train
    return "\n".join(custom_networks.check(p, MapKind(EdgeCondition()), (40, 24), "cpu"))


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (RETURN, "return frame", r"forward must return \(frame, state\), not a tensor"),
        (RETURN, "return frame[..., 1:], None", r"a frame of the shape \(\d, 3, 24, 40\), not .* 24, 39\)"),
        (RETURN, "return frame, frame", "the state must be a tuple of tensors"),
        (RETURN, "return frame, (frame, frame[0])", r"state\[1\] must be a tensor with the batch first"),
        (RETURN, "return frame * 255, None", r"values in \[-1, 1\]"),
        (RETURN, "return frame * torch.nan, None", r"values in \[-1, 1\], not nan"),
        (RETURN, "return frame.detach(), None", "has no gradient"),
        ("state[0]", "state[1]", "^mine.py, line 13: IndexError"),
        ("return Mine(", "Mine(", "build must return a torch.nn.Module, not None"),
        ("width=4", "width", "does not fit its options in train.generator: missing .* 'width'"),
        ("def build", "def make", "no function `build`: docs/guide/custom-code.md"),
        ("return torch.optim", "torch.optim", "optimizer must return a torch.optim.Optimizer"),
        (METHODS, "def loss(self, maps, real): return real.mean()", "loss must return named terms"),
        (METHODS, "def loss(self, maps, real): return {'l1': real}", "the term l1 is a tensor of the shape"),
        (RETURN, "self.n = getattr(self, 'n', 1) * 0.9; return frame * self.n, None", "after saving and loading"),
        (RETURN, "return frame + 0 * maps.view(len(maps), -1, 16, 16).sum(), None", "40x24 .*multiple to 16$"),
        (METHODS, EXTRA_STATE.format(value="{'gain': range(2)}"), "get_extra_state may return only"),
        (OPTIMIZER, scheduled("LambdaLR(o, lambda n: n / 5)", "o"), r"rate at 0: return \(optimizer, scheduler\)"),
        (OPTIMIZER, scheduled("OneCycleLR(o, 0.1, total_steps=10)"), r"its scheduler must last for \d+ steps"),
        (OPTIMIZER, scheduled("ReduceLROnPlateau(o)"), "needs a metric"),
        (OPTIMIZER, scheduled("StepLR(o, 5)", "o, torch.optim.SGD(self.head.parameters())"), "two optimizers"),
    ],
)
def test_a_mistake_is_named(project, old, new, expected):
    use(write_generator(Path("mine.py"), {old: new}), steps=50)
    with pytest.raises(InputError, match=expected):
        check()


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("*self.sometimes.parameters(), ", "", "the optimizer lacks sometimes.weight"),
        (".tanh()", ".sigmoid()", "never negative"),
        (OPTIMIZER, "return torch.optim.SGD(self.parameters(), lr=0.0)", "no weight has changed"),
        (OPTIMIZER, scheduled("StepLR(o, 5)", "o"), "scheduler has no effect"),
        (
            "self.head(self.body(",
            "self.head(torch.utils.checkpoint.checkpoint(self.body, use_reentrant=True, *(",
            "body.0.weight.* got no gradient",
        ),
        (OPTIMIZER, scheduled("LambdaLR(o, lambda n: max(0, 1 - n / 10))"), "learning rate 0 at step 4. of"),
        (METHODS, COUNTING_LOSS, "resuming changes body.0.weight"),
    ],
)
@pytest.mark.filterwarnings("ignore:None of the inputs have requires_grad")
def test_a_doubtful_generator_only_gets_a_warning(project, capsys, old, new, expected):
    checkpointed = {"dim=1)))": "dim=1).detach(),)))"} if "checkpoint" in new else {}
    use(write_generator(Path("mine.py"), {old: new} | checkpointed), steps=50, earlier_phases=[])
    assert re.search(f"warning: .*{expected}", check() + capsys.readouterr().err)


def test_an_import_whose_edit_would_retrain_nothing_is_refused(project):
    Path("my_layers.py").touch()
    use(write_generator(Path("mine.py"), {"import torch\n": "import torch, my_layers\n"}), steps=50, earlier_phases=[])
    with pytest.raises(InputError, match=r"that train.generator.code lacks: add \[my_layers.py\]"):
        check()


@pytest.mark.parametrize(
    "changes",
    [
        {
            "self.frozen =": "self.register_buffer('b', torch.rand(3, 1, 1), persistent=False); self.frozen =",
            ").tanh()": ").tanh() * self.b",
        },
        {"width=4": "width=4, gains=None", "return Mine(map_channels, width)": ORDERED},
        {"lr=0.01": "lr=numpy.float32(0.1) / numpy.sqrt(4)", "import torch\n": "import numpy, torch\n"},
        {METHODS: EXTRA_STATE.format(value="{'gain': self.gain}"), RETURN: USES_EXTRA_STATE},
        {"nn.Conv2d(channels + 3, width, 1), nn.BatchNorm2d(width)": "nn.LazyConv2d(width, 1), nn.LazyBatchNorm2d()"},
        {"nn.Conv2d(3, 3, 1)": "nn.utils.weight_norm(nn.Conv2d(3, 3, 1))"},
        {
            "self.head(self.body(": "torch.utils.checkpoint.checkpoint(self.head, use_reentrant=True, *(self.body(",
            "dim=1)))": "dim=1)),))",
        },
    ],
    ids=["unsaved buffer", "order of options", "NumPy rate", "extra state", "lazy", "weight norm", "checkpoint"],
)
@pytest.mark.filterwarnings("ignore:.*(weight_norm|None of the inputs)")
def test_real_model_code_survives_averaging_resuming_and_loading(project, changes):
    use(write_generator(Path("mine.py"), changes | {"< 0.5": "< 2"}), ema_decay=0.5)
    if "width=4" in changes:
        change_generator(options={"gains": {"z": 1.0, "a": 0.1}})
    assert check() == "mine.py trains, resumes and loads on random maps of 40x24"


@pytest.mark.parametrize(
    ("scheduler", "expected"),
    [
        ("StepLR(o, 30)", r"0.001 at step 30, 1e-12 at step 300, .*\n.*rate 1e-28 after half of the steps"),
        ("LambdaLR(o, lambda n: min(1, (n + 1) / 100_000))", r"1.5e-05 at step 1500\n.*still warming up"),
        ("CosineAnnealingLR(o, 100)", "rises again after step 101"),
        ("OneCycleLR(o, 0.1, total_steps=1500)", "at step 1500$"),
        ("CosineAnnealingWarmRestarts(o, 500)", "at step 1500$"),
    ],
)
def test_a_schedule_for_epochs_gets_a_warning(project, scheduler, expected):
    use(
        write_generator(Path("mine.py"), {OPTIMIZER: scheduled(scheduler), "< 0.5": "< 2"}),
        steps=1500,
        earlier_phases=[],
    )
    assert re.search(expected, check())


@pytest.mark.parametrize(
    "head", ["def build({}):", "@torch.no_grad()\ndef build({}):", "class build:\n  def __init__(self, {}):"]
)
def test_only_literal_defaults_become_options(project, monkeypatch, capsys, head):
    monkeypatch.setenv("TOKEN", "secret")
    arguments = (
        "c, token=os.environ['TOKEN'], gain=-0.5, size=(1, 2), *, keys=[KEY], net_weights=KEY, layers={'a': [1]}"
    )
    (file := project / "mine.py").write_text(
        f"import os, torch\nKEY = os.getenv('TOKEN')\n{head.format(arguments)} pass"
    )
    assert literal_options(file) == {"gain": -0.5, "layers": {"a": [1]}}
    assert "the default of net_weights is computed" in capsys.readouterr().err


def test_ignored_and_linked_files_are_private_unless_they_are_listed_or_read(project, monkeypatch):
    names = ["key.json", "listed.json", "read.json", "net.py", "clone/key.json", "clone/notes.txt", "clone/net.py"]
    for file in (*(Path("repo", name) for name in names), Path("elsewhere/rows.csv")):
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()
    Path("repo/data").symlink_to("../elsewhere")
    for folder, ignored in ((".", "*.json"), ("repo/clone", "notes.txt")):
        subprocess.run(["git", "init", "-q", folder], check=True)
        Path(folder, ".gitignore").write_text(ignored)
    monkeypatch.setattr(private_files, "_read_by", lambda *_: {project / "repo/read.json"})
    files = {str(file): file for file in user_code.list_files(Path("repo"))}
    left_out = private_files.unneeded(Path(), Path("mine.py"), files, ["repo", "repo/listed.json"])
    assert left_out == ["repo/clone/key.json", "repo/clone/notes.txt", "repo/data/rows.csv", "repo/key.json"]


def test_files_that_end_alike_are_not_confused(project, capsys):
    options = {f"{name}_weights": f"/runs/{name}/checkpoints/last.pt" for name in ("teacher", "student")}
    older = Path("copies/weights/checkpoints/last.pt")
    older.parent.mkdir(parents=True)
    older.touch()
    assert _with_copied_weights(options, Path("copies")) == dict.fromkeys(options, str(older))
    for name, value in options.items():
        (copy := "copies" / weights_copy_name(value)).parent.mkdir(parents=True)
        copy.write_text(name)
    assert [Path(copy).read_text() for copy in _with_copied_weights(options, Path("copies")).values()] == [*options]
    problem = model_records._name_clash([("loss.py", Path("/a/loss.py")), ("loss.py", Path("/b/loss.py"))])
    assert "only one of /a/loss.py and /b/loss.py" in problem


def test_two_repositories_keep_their_own_modules(project):
    for name, gain in (("a", 1.0), ("b", 2.0)):
        write_cloned(Path(name), gain)
    built = [CustomGenerator(Path(name, "mine.py"), 1, {}) for name in "aba"]
    assert [generator.module.gain for generator in built] == [1, 2, 1]
    assert user_code.imported_files(Path("a/mine.py")) == [project / "a" / name for name in CLONED[1:]]


def test_code_counts_in_the_key_without_compiled_files(project):
    write_cloned(Path(), 1.0)
    use("mine.py")
    assert list(load(paths.PARAMS).entry("smoke").train.own_hashes()) == ["mine.py"]
    change_generator(code=["repo"])
    for ignored in ("repo/.git/HEAD", "repo/util/__pycache__/config.pyc"):
        Path(ignored).parent.mkdir()
        Path(ignored).touch()
    assert list(load(paths.PARAMS).entry("smoke").train.own_hashes()) == ["mine.py", *CLONED[1:]]
    change_generator(code=["."])
    with pytest.raises(InputError, match="holds the results of the project"):
        load(paths.PARAMS).entry("smoke")


def test_accumulation_needs_an_objective(project):
    use(write_generator(Path("mine.py")), accumulate=2)
    with pytest.raises(InputError, match="accumulate needs a method `loss`"):
        check()


def test_the_example_of_the_guide_passes(project):
    code, methods = custom_code("class Mine"), indent(custom_code("def optimizer", "py"), "    ")
    Path("mine.py").write_text(code.replace("\n\ndef build", f"\n{methods}\ndef build"))
    use("mine.py")
    assert "warning" not in check()


def test_a_refiner_is_refused(project):
    use("mine.py", refiner={"coarse_side": 32})
    with pytest.raises(InputError, match=r"train\.refiner does not work with train\.generator\.file"):
        load(paths.PARAMS).entry("smoke")


def copied_files(model):
    copies = model / provenance.OWN_FILES
    return {file.relative_to(copies).as_posix() for file in copies.rglob("*") if file.is_file()}


@pytest.mark.slow
def test_from_new_to_the_tables_and_an_exported_model(project, dry, monkeypatch, capsys):  # noqa: F811
    video.write_mp4(Path("pan.mp4"), pan(24), "15/1", 18)
    write_cloned(Path(), 1.0)
    assert not main(["new", "pan.mp4", "--task", "edges", "--quick", "--generator", "mine.py", "--name", "mine"])
    train = load(paths.PARAMS).entry("mine").train
    assert (train.generator.code, train.generator.multiple, train.ema_decay) == (CLONED, 32, 0.99)
    assert train.generator.options == {"start_weights": "start/net.pt"}
    tiny = {"clips": {"width": 64, "height": 48}, "train": {"step_share": 0.001}, "evaluate": {"pairs": 1}}
    tiny |= SOFT_EDGES
    Path("repo/credentials.json").write_text("secret")
    Path("repo/util/gain.txt").write_text("1.0")
    Path("repo/util/config.py").write_text("GAIN = float(open(__file__.replace('config.py', 'gain.txt')).read())")
    subprocess.run(["git", "init", "-q", "repo"], check=True)
    Path("repo/.gitignore").write_text("credentials.json\nutil/\n")
    tiny["train"]["generator"] = {"code": ["late.py", "repo"]}
    tiny["tables"] = {"methods": ["vid2vid"]}
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"mine": tiny}})
    assert run("mine", "tables") == 0
    assert {"custom", "vid2vid"} == set(pd.read_csv(next(Path("reports").rglob("tables.csv")))["method"])

    networks = paths.networks(paths.stage("mine", "train"))
    needed = {"mine.py", "repo/util/gain.txt", *CLONED}
    assert copied_files(networks) == provenance.read(networks)["own_files"].keys() == needed
    shutil.copyfile("repo/credentials.json", networks / "own_files/repo/credentials.json")  # as earlier releases did
    assert not main(["export", "mine", "shared"])
    (networks / "own_files/repo/credentials.json").unlink()
    assert copied_files(Path("shared")) == {*needed, "start/net.pt"}
    assert "copied to own_files/repo/util/: __init__.py, config.py, gain.txt\n" in capsys.readouterr().out
    with pytest.raises(InputError, match=r"never runs code: read shared/own_files/mine\.py"):
        vid2vid.load("shared")
    maps = [{"edge": np.eye(48, 64, t, np.uint8)} for t in range(5)]
    frames = np.stack([*vid2vid.load("mine").generate(maps, seed=1)])
    with monkeypatch.context() as elsewhere:
        Path("empty").mkdir()
        elsewhere.chdir("empty")
        model = vid2vid.load("../shared", generator="../shared/own_files/mine.py")
        assert np.array_equal(frames, [*model.generate(maps, seed=1)])
    assert not model.generator.network.module.training
    assert all(
        file.is_relative_to(project / "shared") for file in user_code.imported_files(model.generator.network.file)
    )
    assert not np.array_equal(frames, [*model.generate(maps, seed=2)])
    monkeypatch.setattr(segments, "SEGMENT_FRAMES", 2)
    stream = MapStream(5, lambda state: ((one, False) for one in model._convert_maps(maps)))
    assert np.array_equal(frames, [rgb for part in model.generate_segments(stream, InferenceState(1)) for rgb in part])
    with pytest.raises(SystemExit, match="has a custom generator"):
        main(["export", "shared", "page", "--onnx"])

    Path("repo/util/config.py").write_text("GAIN = 0.5\n")
    with pytest.raises(InputError, match=r"config\.py was edited after mine was trained.*--generator mine\.py"):
        vid2vid.load("mine")
    vid2vid.load("mine", generator="mine.py")
    changed = outdated(dry("mine", "tables"))
    assert changed.keys() == {"train", "methods", "tables"}
    assert "repo/util/config.py" in changed["train"][1] and changed["methods"][0].startswith("1 of 2")


def test_a_cpu_checks_a_generator_in_float32(monkeypatch):
    all_params = load(REPOSITORY / "params.yaml")
    p = all_params.entry("smoke").train.model_copy(update={"precision": "bfloat16"})
    monkeypatch.setattr(custom_networks.determinism, "make_reproducible", lambda *_: None)
    arguments = lambda p, _kind, _size, device: [device, p.precision], p, None, (40, 24), all_params.machine
    assert custom_networks._check_reproducibly(*arguments) == ["cpu", "float32"]
