"""Which settings count in a result's key."""

import shutil
from typing import Any

import pytest

from pipeline import params, paths
from pipeline.engine.plan import job_maker
from pipeline.engine.stages import STAGES
from pipeline.io.store import Store
from pipeline.params.file import load
from pipeline.project import machine
from tests.support.settings import PATH, changed


def key(stage: str, changes: dict[str, Any]) -> str:
    """Returns the key of a stage of the dataset `smoke`."""
    all_params = changed({f"datasets.smoke.{name}": value for name, value in changes.items()})
    return job_maker(STAGES[stage], "smoke", all_params, Store(PATH.parent))("*", {}, {}).key


def finish(store: Store, key: str) -> None:
    with store.writing(key):
        pass


ANY_TRAINING: list[dict[str, Any]] = [
    {"train.seed": 1},
    {"train.gan": "hinge"},
    {"train.ema_decay": 0.5},
    {"train.precision": "bfloat16"},
    {"train.image_discriminator.width": 8},
    {"train.weights": {"image_gan": 3.0}},
    {"train.vgg_weights": str(PATH)},  # any file will do
]
VIDEOS_ONLY: list[dict[str, Any]] = [
    {"train.weights": {"flow_warp": 3.0}},
    {"train.weights": {"video_gan": 3.0}},
    {"train.video_discriminator.width": 8},
    {"train.gradient_frames": 2},
    {"train.generator.mask": "binary"},
]


@pytest.mark.parametrize(
    ("stage", "counted", "uncounted"),
    [
        ("train", [*ANY_TRAINING, *VIDEOS_ONLY], [{"train.save_every": 3}, {"train.checkpointing": True}]),
        ("methods", [*ANY_TRAINING, *VIDEOS_ONLY], [{"tables.seeds": [7]}, {"train.save_every": 3}]),
        (
            "train_image_generator",
            [*ANY_TRAINING, {"train_image_generator.steps": 5}],
            [*VIDEOS_ONLY, {"train.steps": 5}],
        ),
        ("segmentation_model", [{"segmentation_model.steps": 5}], [{"segmentation_model.save_every": 3}]),
        ("synthesize", [{"synthesize.crf": 3}], [{"train.seed": 1}]),
    ],
)
def test_key_has_only_settings_that_change_the_result(stage, counted, uncounted):
    before = key(stage, {})
    assert [changes for changes in counted if key(stage, changes) == before] == []
    assert [changes for changes in uncounted if key(stage, changes) != before] == []


def test_key_changes_with_the_content_of_weights(tmp_path):
    path = tmp_path / "a.pth"
    path.write_bytes(b"1")
    network = {
        "evaluate.video_network": {"name": "resnext101", "weights": str(path), "window_frames": 16, "window_stride": 16}
    }
    before = key("evaluate", network)
    path.write_bytes(b"22")
    assert key("evaluate", network) != before


def test_results_keep_their_keys_on_a_gpu(project, monkeypatch):
    """`vid2vid new` lets all datasets use a GPU, if there is one."""
    shutil.copy(PATH, paths.PARAMS)
    monkeypatch.setattr(machine, "count_gpus", lambda: 1)
    store = Store(project)

    def planned(seed: int) -> str:
        return job_maker(STAGES["train"], "smoke", load(paths.PARAMS), store)("*", {"seed": seed}, {}).key

    finished, unfinished = planned(1), planned(2)
    finish(store, finished)
    machine.use_gpus()
    assert load(paths.PARAMS).machine.device == "cuda"
    assert planned(1) == finished
    assert planned(2) == unfinished


def test_a_later_setting_leaves_keys_as_they_were():
    class Phase(params.Section):
        steps: int
        new: bool = False

    class Train(params.Section):
        phases: list[Phase]
        new: int | None = None

    assert Train(phases=[Phase(steps=1)]).key_fields() == {"phases": [{"steps": 1}]}
    assert Train(phases=[Phase(steps=1, new=True)], new=3).key_fields() == {
        "phases": [{"steps": 1, "new": True}],
        "new": 3,
    }
