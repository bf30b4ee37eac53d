import re

import pytest
from huggingface_hub import constants

from pipeline import weights
from pipeline.engine import needed_weights
from pipeline.engine.checks import parallel_training, preflight
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError
from tests.support.settings import changed

FETCH = "vid2vid weights fetch --for cityscapes"
MEDIAPIPE = {f"mediapipe-{name}" for name in ("face_detector", "face_points", "hand_points", "hand_region")}
SCORES = "resnet50.a1_in1k"
MEDIAPIPE |= {"mediapipe-person_detector", "mediapipe-person_points"}


def refusal(dataset: str, changes: dict, stage: str = "clips") -> str:
    with pytest.raises(InputError) as refused:
        preflight.check(STAGES[stage], dataset, changed(changes))
    return str(refused.value)


@pytest.mark.parametrize("backend", ["mediapipe", "detr_mediapipe"])
def test_poses_need_detr_only_with_its_backend(backend):
    all_params = changed({"datasets.smoke.pose.backend": backend})
    needs_detr = "detr-resnet-50" in needed_weights.names_of_weights("smoke", all_params, ["pose"])
    assert needs_detr == (backend == "detr_mediapipe")


def test_pck_needs_detr_whatever_a_stored_project_names():
    all_params = changed({"datasets.smoke.evaluate": {"metrics": ["pck"], "pck_backend": "mediapipe"}})
    assert "detr-resnet-50" in needed_weights.names_of_weights("smoke", all_params, ["evaluate"])


@pytest.mark.parametrize("dataset", ["sample-street", "smoke"])
def test_built_in_data_sets_can_run(dataset):
    assert preflight.list_missing(set(STAGES), dataset, changed({})) == []


@pytest.mark.parametrize(
    ("changes", "sentence"),
    [
        ({"datasets.smoke.optical_flow.backend": "opencv"}, "optical_flow.backend is 'opencv'"),
        ({"optical_flow.options": {"preset": "slow"}}, "optical_flow.options.preset is 'slow'"),
        (
            {
                "datasets.smoke.segmentation.weights_from": "sample-street",
                "datasets.sample-street.segmentation_model.architecture": None,
            },
            "sample-street, which has no segmentation model of its own",
        ),
        ({"train.precision": "float16"}, "float16 needs a GPU"),
        (
            {"datasets.smoke.segmentation_model.backbone_weights": "none.pth"},
            "segmentation_model.backbone_weights: none.pth does not exist",
        ),
        (
            {"datasets.smoke.segmentation_model.backbone_weights": "some/model"},
            "some/model does not exist: for a model of the Hugging Face hub, add its commit",
        ),
    ],
)
def test_impossible_settings_raise(changes, sentence):
    assert sentence in refusal("smoke", changes)


def test_data_set_without_labels_needs_another_model():
    assert "videos, which has no labels to train a model" in refusal("videos", {})


def test_missing_weights_and_libraries_are_listed_for_all_stages_ahead(tmp_path, monkeypatch):
    monkeypatch.setattr(
        "pipeline.runtime.fingerprint._version", lambda library: "not installed" if library == "detectron2" else "1"
    )
    folder = tmp_path / "leftImg8bit_sequence" / "train" / "aachen"
    folder.mkdir(parents=True)
    for frame in range(30):
        (folder / f"aachen_000000_{frame:06d}_leftImg8bit.png").touch()
    (labels := tmp_path / "gtFine/train/aachen").mkdir(parents=True)
    (labels / "aachen_000000_000019_gtFine_labelIds.png").touch()
    here = {"catalog.cityscapes.source.path": str(tmp_path)}
    missing = refusal("cityscapes", here).splitlines()
    assert missing[0] == "cityscapes still needs:"
    assert any(line.startswith("  detectron2: ") for line in missing)
    assert "ptlflow-flownet2-things" in missing[-2] and "--quick" in missing[-1]
    # the stages before are done
    training = f"  the weights torchvision-vgg19-imagenet1k_v1, i3d-kinetics400: {FETCH}"
    assert refusal("cityscapes", here, "train").splitlines()[1:-1] == [training]
    with pytest.raises(InputError) as refused:
        preflight.require(["optical_flow"], "cityscapes", changed(here))
    assert "weights ptlflow-flownet2-things, " in str(refused.value) and str(refused.value).count(FETCH) == 1
    assert "i3d-kinetics400 (for a later stage)" in str(refused.value)
    preflight.require(["clips"], "cityscapes", changed(here))


def test_missing_raw_files_are_listed():
    assert re.search(
        r"  cityscapes footage in /nowhere: docs/",
        refusal("cityscapes", {"catalog.cityscapes.source.path": "/nowhere"}),
    )


def test_names_of_weights():
    found = needed_weights.names_of_weights("cityscapes", changed({}))
    assert "ptlflow-flownet2-things" in found and "torchvision-vgg19-imagenet1k_v1" in found
    assert not [name for name in found if name.startswith(("mobilenet", "efficientnet"))]


@pytest.mark.parametrize(
    ("dataset", "changes", "expected"),
    [
        (
            "smoke",
            {"train.mobilenet_weights": None, "segmentation_model.backbone_weights": None},
            {SCORES, "mobilenet_v2-imagenet", "efficientnet_lite0-imagenet"},
        ),
        ("smoke", {"train.weights.perceptual": 0.0}, {SCORES, "efficientnet_lite0.ra_in1k"}),
        ("sample-street", {}, {SCORES, "mobilenetv2_100.ra_in1k", "efficientnet_lite0.ra_in1k"}),
        (
            "paired_faces",
            {"catalog.paired_faces.edges.backend": "face_sketch"},
            MEDIAPIPE | {SCORES, "mobilenetv2_100.ra_in1k", "iris-landmarks"},
        ),
        ("edges", {"catalog.edges.edges.backend": "hed"}, {SCORES, "mobilenetv2_100.ra_in1k", "hed-bsds500"}),
    ],
)
def test_names_of_weights_that_no_setting_names(dataset, changes, expected):
    assert set(needed_weights.names_of_weights(dataset, changed(changes))) == expected


def test_a_missing_connection_stops_a_run_at_its_start(tmp_path, monkeypatch):
    monkeypatch.setenv("V2V_WEIGHTS", str(tmp_path))
    monkeypatch.setattr(constants, "HF_HUB_OFFLINE", True)
    monkeypatch.setattr(constants, "HF_HUB_CACHE", str(tmp_path / "hub"))
    assert refusal("smoke", {}).startswith("resnet50.a1_in1k: https://huggingface.co/timm/")
    preflight.check(STAGES["optical_flow"], "smoke", changed({}), None)


def test_weights_on_the_hub_need_no_download_before_a_run_starts(tmp_path, monkeypatch):
    with_file = weights.sha256_of(str(weights.path_of("mobilenetv2_100.ra_in1k")))
    monkeypatch.setenv("V2V_WEIGHTS", str(tmp_path))
    assert preflight.list_missing({"segmentation_model", "train"}, "sample-street", changed({})) == []
    assert weights.sha256_of("mobilenetv2_100.ra_in1k") == with_file
    assert not any(tmp_path.iterdir())


def test_frames_too_small_for_the_image_generator_stop_a_run_at_its_start():
    generator = {"width": 4, "downsamplings": 4, "blocks": 1, "local_blocks": 1}
    changes = {"train_image_generator.enabled": True, "train_image_generator.generator": generator}
    assert "more than 32 pixels a side, not 64x32: set fewer downsamplings" in refusal("smoke", changes)
    preflight.require(["dataset"], "smoke", changed(changes))
    generator["local_blocks"] = 0
    preflight.require(["train_image_generator"], "smoke", changed(changes))


def test_a_run_needs_only_what_its_target_needs(capsys):
    changes = {
        "train.vgg_weights": "torchvision-vgg19-imagenet1k_v1",
        "train.precision": "float16",
        "machine.devices": 8,
    }
    preflight.check(STAGES["clips"], "smoke", changed(changes), ["dataset", "quality_page"])
    assert capsys.readouterr().err == ""
    with pytest.raises(InputError, match=r"float16.*\n.*vgg19"):
        preflight.check(STAGES["clips"], "smoke", changed(changes), ["report"])
    preflight.check(STAGES["clips"], "smoke", changed(changes), None)  # as in `dvc repro`
    assert "later stages of smoke will need:" in (printed := capsys.readouterr().err) and "vgg19" in printed


@pytest.mark.parametrize(("devices", "batch", "processes"), [(8, 1, 1), (8, 16, 8), (8, 12, 6), (3, 2, 2)])
def test_a_training_uses_as_many_devices_as_share_its_batch(devices, batch, processes):
    changes = {
        "machine.devices": devices,
        "datasets.smoke.train.batch_size": batch,
        "datasets.smoke.train.earlier_phases": [],
    }
    assert parallel_training.training_processes("train", "smoke", changed(changes)) == processes


def test_processes_of_torchrun_must_share_the_batch(monkeypatch):
    for name, value in {"RANK": "0", "WORLD_SIZE": "2", "LOCAL_WORLD_SIZE": "1"}.items():
        monkeypatch.setenv(name, value)
    assert "smoke.train.batch_size must be a multiple of 2" in refusal("smoke", {}, "train")


@pytest.mark.parametrize(("width", "is_refused"), [(7, True), (8, False)])
def test_a_generator_whose_finest_foreground_would_have_no_channels_is_refused(width, is_refused):
    missing = refusal("cityscapes", {"catalog.cityscapes.train.generator.width": width}, "train")
    assert ("train.generator.width is 7, but 3 scales need 8 or more" in missing) == is_refused
    assert ("generator.width" in missing) == is_refused
