import inspect
import re
from pathlib import Path

import pytest

from models.image_generator import FrameByFrame
from models.video_generator import VideoGenerator
from pipeline import params
from pipeline.errors import InputError
from pipeline.params import defaults
from pipeline.params.file import load, parse
from tests.support.settings import PATH, REMOVED, changed


def test_all_entries_of_params_yaml_are_valid():
    all_params = load(PATH)
    assert all_params.datasets() == ["sample-street", "smoke"]
    for name in [*all_params.datasets(), *all_params.catalog()]:
        all_params.entry(name)


def test_the_top_of_params_yaml_is_current():
    assert PATH.read_text() == defaults.repository_text(), "run `make params-yaml`"


def test_absent_sections_and_settings_have_the_defaults_of_their_classes():
    absent = dict.fromkeys(defaults.TOP_SECTIONS.keys() - {"train"}, REMOVED) | {"train.generator": REMOVED}
    for name in load(PATH).catalog():
        assert changed(absent).entry(name) == load(PATH).entry(name)
    assert changed(absent).machine == params.Machine()
    assert load(PATH).default_section(params.Train) == params.Train()


@pytest.mark.parametrize(
    ("section", "written", "options"),
    [
        ("edges", {"backend": "face_sketch"}, {"iris_weights": "iris-landmarks"}),
        ("edges", {"backend": "face_sketch", "options": {"iris_weights": None}}, {"iris_weights": None}),
        ("depth", {"backend": "transformers", "options": {"weights": "w"}}, {"weights": "w", "smooth": True}),
        ("depth", {"backend": "given", "options": {"smooth": True}}, {"smooth": True, "direct": True}),
        ("depth", {"backend": "given", "options": {}}, {}),
    ],
)
def test_an_entry_names_default_options_but_a_stored_description_does_not_get_them(section, written, options):
    place, cls = ("edges", params.Edges) if section == "edges" else ("extra_maps.depth", params.ExtraMap)
    assert changed({f"datasets.smoke.{place}": written}).entry("smoke").section(section).options == options
    assert cls.model_validate(written).options == written.get("options", {})


def test_data_set_overrides_single_settings():
    all_params = load(PATH)
    smoke, shared = all_params.entry("smoke").train, all_params.default_section(params.Train)
    assert (smoke.generator.width, smoke.steps) == (4, 4)
    assert (smoke.generator.past_frames, smoke.weights) == (shared.generator.past_frames, shared.weights)


def test_other_backend_does_not_inherit_options():
    found = changed({"datasets.smoke.optical_flow": {"backend": "given"}}).entry("smoke").optical_flow
    assert (found.backend, found.options, found.strides) == ("given", {}, [1, 3])
    same = changed({"datasets.smoke.optical_flow": {"backend": "opencv_dis"}}).entry("smoke").optical_flow
    assert same.options == {"preset": "medium"}


@pytest.mark.parametrize(
    ("change", "sentence"),
    [
        (
            {"optical_flow.steps": 1},
            "datasets.smoke.optical_flow.steps: unknown parameter here; it belongs in another section",
        ),
        ({"optical_flow.scal": 1}, "datasets.smoke.optical_flow.scal: unknown parameter; did you mean scale?"),
        ({"train.generator.blcks": 1}, "datasets.smoke.train.generator.blcks: unknown parameter; did you mean blocks?"),
        ({"train.gan": "wgan"}, "datasets.smoke.train.gan is 'wgan': input should be 'lsgan' or 'hinge'"),
        ({"datasets.smoke.train.steps": "220"}, "datasets.smoke.train.steps is '220': input should be a valid integer"),
        ({"datasets.smoke.train.steps": -1}, "datasets.smoke.train.steps is -1: input should be greater than 0"),
        ({"datasets.smoke.train.learning_rate": float("nan")}, "learning_rate is nan: input should be a finite number"),
        ({"datasets.smoke.source.kind": "sample_stret"}, "datasets.smoke.source: Input tag 'sample_stret'"),
        (
            {"datasets.smoke.source.test_clip": 1},
            "datasets.smoke.source.test_clip: unknown parameter; did you mean test_clips?",
        ),
        ({"datasets.smoke.instancs": {}}, "datasets.smoke.instancs: unknown parameter; did you mean instances?"),
        (
            {"datasets.smoke.train.discriminators_see": "features", "datasets.smoke.train.window_frames": 1},
            "window_frames is 1, but the video discriminator",
        ),
        ({"datasets.smoke.source": REMOVED}, "datasets.smoke.source is missing"),
        (
            {"datasets.smoke.segmentation.weights_from": "smok"},
            "datasets.smoke.segmentation.weights_from: there is no dataset smok",
        ),
    ],
)
def test_invalid_setting_raises(change, sentence):
    all_params = changed(change)
    with pytest.raises(InputError, match=f"^params.yaml: .*{re.escape(sentence)}") as refused:
        all_params.require("smoke")
    assert all(line.startswith("params.yaml: datasets.smoke") for line in str(refused.value).splitlines())


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("", "params.yaml must contain sections, found None"),
        ("machine: [", "params.yaml is not valid YAML: line 2: "),
        ("datasts: {}", "unknown section datasts; did you mean datasets?"),
        ("datasets: [a]", "datasets must contain datasets by name, found ['a']"),
        ("datasets: {2024: {}}", "datasets.2024: YAML does not read this name as text: write it in quotes"),
        ("datasets: {a b: {}}", "datasets.a b: a name has up to 60 letters"),
    ],
)
def test_invalid_file_raises(text, sentence):
    with pytest.raises(InputError, match=re.escape(sentence)):
        parse(text, Path("params.yaml"))


def test_errors_in_other_data_sets_are_ignored():
    all_params = changed({"datasets.sample-street.clips.frams": 1})
    all_params.require("smoke")
    with pytest.raises(InputError, match=r"sample-street\.clips\.frams"):
        all_params.require("sample-street")


def test_unknown_data_set_raises():
    with pytest.raises(InputError, match="there is no dataset smok; did you mean smoke"):
        load(PATH).require("smok")
    with pytest.raises(InputError, match="vid2vid new FOLDER --like camvid --name camvid"):
        load(PATH).require("camvid")


def test_examples_are_those_of_the_catalog():
    all_params = changed({"datasets.camvid.source": "of a dataset with the same name"})
    assert all_params.example("camvid").source.kind == "frames"


def test_networks_take_all_settings_of_their_sections():
    def taken(network: type) -> set[str]:
        return set(inspect.signature(network).parameters) - {
            "map_channels",
            "pose_channels",
            "checkpointing",
            "appearance",
            "class_colours",
        }

    built_in = params.Generator.model_fields.keys() - {"file", "options", "code", "multiple", "reference"}
    assert taken(VideoGenerator) == {*built_in, "skips_empty_past", "halvings"}
    assert taken(FrameByFrame) == {*params.ImageGenerator.model_fields, "norm", "scales"}


@pytest.mark.parametrize(
    "section", [{"captions": {"corrections": {20240101_1200_000000: "A dog."}}}, {"dataset": {"exclude": [1_000000]}}]
)
def test_a_clip_whose_name_reads_as_a_number_needs_quotes(section):
    with pytest.raises(InputError, match="write it in quotes"):
        changed({f"datasets.smoke.{name}": values for name, values in section.items()}).entry("smoke")
