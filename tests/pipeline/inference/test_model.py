"""`vid2vid.load` and `vid2vid synthesize --video`, with untrained networks."""

import shutil
import subprocess
import sys
from contextlib import chdir
from pathlib import Path

import cv2
import numpy as np
import pytest

import vid2vid
from pipeline import paths
from pipeline.__main__ import main
from pipeline.commands.pretrained import export
from pipeline.errors import InputError
from pipeline.io import arrays, video
from pipeline.maps.conditions import KINDS
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.pose import PoseCondition
from pipeline.maps.keypoints import eyes
from pipeline.params.file import load
from pipeline.preprocessing import backends
from pipeline.preprocessing.backends.pose import Person, Poses
from pipeline.preprocessing.segmenter.network import Segmenter
from pipeline.runtime.progress import notice
from tests.conftest import PARAMS_TEXT, REPOSITORY, SHARED
from tests.support.mapped_clips import PALETTE, MappedClips
from tests.support.poses import standing, write_pose
from tests.support.untrained import add_untrained as add
from tests.support.untrained import save_untrained

FRAMES = np.random.default_rng(0).integers(0, 255, (4, 32, 48, 3)).astype(np.uint8)


def elsewhere(frames) -> np.ndarray:
    """Exports `mine`, deletes the project, and translates the frames in another folder."""
    export("mine", Path("other/model"))
    shutil.rmtree(paths.DATA)
    with chdir("other"):
        return np.stack(list(vid2vid.load("model").translate(frames)))


def test_an_exported_model_finds_edges_as_in_its_training(project):
    add(MapKind(EdgeCondition()), edges={"backend": "canny", "options": {"low": 300.0, "high": 500.0}})
    made = elsewhere(iter(FRAMES))
    model = vid2vid.load("other/model")
    for thresholds, same in (((300, 500), True), ((100, 200), False)):
        edges = [cv2.Canny(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), *thresholds) for rgb in FRAMES]
        assert np.array_equal(made, list(model.generate(edges))) == same
    np.testing.assert_array_equal(
        list(model.generate({"edge": edges})), list(model.generate({"edge": one} for one in edges))
    )


@pytest.mark.slow
@pytest.mark.parametrize(("size", "expected"), [((96, 64), (48, 32)), ((90, 160), (32, 56)), ((200, 50), (128, 32))])
def test_the_command_keeps_the_shape_and_all_frames_of_a_video(project, size, expected):
    add(MapKind(EdgeCondition()), edges={"backend": "canny"})
    video.write_mp4(Path("new.mp4"), [cv2.resize(rgb, size) for rgb in FRAMES], "60/1", 18)
    main(["synthesize", "--model", "mine", "--video", "new.mp4", "--out", "out.mp4"])
    assert video.properties(Path("out.mp4")) == video.VideoProperties(4, expected[1], expected[0], "60/1")


@pytest.mark.slow
def test_an_exported_model_finds_labels(project):
    clips = MappedClips(project / "clips", {"labels"})
    clips.add("a", "train", 2)
    add(clips.maps().for_clip("a").kind, segmentation={"weights_from": "mine"}, instances={})
    with pytest.raises(InputError, match="mine has no segmentation model to label a video"):
        next(vid2vid.load("mine").translate(FRAMES))
    paths.stage("mine", "segmentation_model").mkdir()
    Segmenter.untrained("efficientnet_lite0", PALETTE, 1.0, "cpu").save(
        paths.stage("mine", "segmentation_model") / "network.safetensors"
    )
    first = next(vid2vid.load("mine").translate(FRAMES))
    assert np.abs(elsewhere(FRAMES)[0].astype(int) - first).max() <= 3  # exported weights have half the precision


def test_a_person_of_an_upright_video_is_put_into_the_frame_of_the_training_and_held(project, monkeypatch, capsys):
    add(MapKind(PoseCondition(1)), pose={"backend": "mediapipe", "carry": 0, "missing": "refuse"})
    write_pose(paths.stage("mine", "pose") / "a", standing(30, feet=28, height=20))
    found = iter([[Person(standing(8, 30, 10)[0, 0], None, 1.0)] * (t not in (1, 2)) for t in range(4)])
    monkeypatch.setattr(
        backends, "load", lambda section, **_: Poses(lambda rgb: [next(found) for _ in rgb], True, False)
    )
    assert elsewhere(FRAMES.swapaxes(1, 2)).shape == (4, 32, 48, 3)
    said = capsys.readouterr().err
    assert "scaled by 2.00" in said and "no face or person was found in frames 1-2, so the last one is held" in said


@pytest.mark.slow
@pytest.mark.parametrize("options", [{"iris_weights": None}, {}])
def test_a_hidden_face_is_held(project, shared_data, capsys, options):
    notice.cache_clear()
    edges = {"backend": "face_sketch", "options": options}
    add(MapKind(FaceCondition(not options)), "faceforensics", edges=edges, clips={"width": 96, "height": 96})
    random = np.random.default_rng(0)
    for stage in ("clips", "edges"):
        (paths.stage("mine", stage) / "a").mkdir(parents=True)
    arrays.write(
        paths.stage("mine", "clips") / "a/frames.zip", {}, rgb=random.integers(0, 255, (2, 96, 96, 3), np.uint8)
    )
    arrays.write(
        paths.stage("mine", "edges") / "a/edges.zip",
        {},
        **eyes.as_arrays(random.uniform(20, 70, (2, 68 if options else 70, 2)).astype(np.float32)),
    )
    frames = list(vid2vid.read_video(SHARED / "inputs/driver-face-hidden/driver.mp4"))[35:51]
    assert elsewhere(iter(frames)).shape == (16, 96, 96, 3)
    said = capsys.readouterr().err
    assert "given to the person in the training" in said and "found in frames 5-10," in said


def test_an_export_of_an_earlier_release_says_what_it_lacks(project):
    save_untrained(Path("old"), MapKind(EdgeCondition()))
    model = vid2vid.load("old")
    assert next(model.generate([FRAMES[0, ..., 0]])).shape == (32, 48, 3)
    with pytest.raises(
        InputError, match="old does not say how its edges are extracted from a video .* export it again"
    ):
        next(model.translate(FRAMES))


@pytest.mark.parametrize(
    ("maps", "problem"),
    [
        ([{"label": FRAMES[0, ..., 0]}], "trained on edges: each frame needs the images edge, and no others"),
        ([FRAMES[0]], "edge of frame 0 has colours, but edges are grey"),
        ([FRAMES[0, ..., 0] / 7], "has float64 from .* must have 0 to 1"),
        ([FRAMES[0, ..., 0], FRAMES[0, :9, :, 0]], "edge of frame 1"),
    ],
)
def test_wrong_maps_are_explained(project, maps, problem):
    save_untrained(Path("old"), MapKind(EdgeCondition()))
    with pytest.raises(InputError, match=problem):
        list(vid2vid.load("old").generate(maps))


@pytest.mark.parametrize("kind", KINDS)
def test_each_kind_of_input_is_found_with_valid_options(project, kind):
    Path("params.yaml").write_text(PARAMS_TEXT)
    for section in object.__new__(kind).stages(load(paths.PARAMS).entry("exact-street")).values():
        assert section.backend != "given"
        backends.check_options(section)


def python(code: str) -> subprocess.CompletedProcess:
    return subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, env={"PYTHONPATH": str(REPOSITORY)}
    )


def test_the_package_imports_no_library_before_it_is_used(project):
    assert python("import sys, vid2vid; print(sorted({'numpy', 'av', 'torch'} & {*sys.modules}))").stdout == "[]\n"


@pytest.mark.parametrize(
    ("own", "code"), [("models.py", "from vid2vid import load"), ("pipeline/__init__.py", "import vid2vid")]
)
def test_a_module_that_hides_ours_is_named(project, own, code):
    Path(own).parent.mkdir(exist_ok=True)
    Path(own).touch()
    assert f"{own.removesuffix('/__init__.py')} hides the package" in python(code).stderr.splitlines()[-1]


@pytest.mark.slow
@pytest.mark.parametrize("option", ["--video", "--maps"])
def test_the_result_begins_anew_at_a_cut(project, option):
    add(MapKind(EdgeCondition()), edges={"backend": "canny"})
    shots = [cv2.resize(rgb[:8, :12, 0], (48, 32)) for rgb in FRAMES[:2]]
    for name, shown in {"cut": [0, 0, 0, 1, 1, 1], "alone": [1, 1, 1]}.items():
        Path(name, "edges").mkdir(parents=True)
        for t, shot in enumerate(shown):
            cv2.imwrite(f"{name}/edges/{t}.png", cv2.Canny(shots[shot], 100, 200))
        main(f"synthesize --model mine {option} {name} --out a.mp4 --lossless {name}2 --frames-per-second 9".split())
    np.testing.assert_array_equal(list(vid2vid.read_video("cut2"))[3:], list(vid2vid.read_video("alone2")))


@pytest.mark.parametrize("name", ["street", "street-live", "street-2k"])
def test_the_included_models_know_the_size_of_their_training(name):
    clips = load(REPOSITORY / "params.yaml").example(name).clips
    assert vid2vid.load(REPOSITORY / "pretrained" / name).training_size() == (clips.width, clips.height)
