"""`vid2vid export-dataset`, and reading its files back."""

import shutil
from pathlib import Path

import av
import numpy as np
import pandas as pd
import pytest

from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine import raw_scan, runner
from pipeline.io import arrays, manifest, palettes
from pipeline.io.annotations import keypoint_files
from pipeline.project import new_dataset
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.pipeline.project.streets import frame, label, objects, write

MAPS = ("segmentation", "instances", "edges", "pose")
SMALL = {
    "clips": {"width": 96, "height": 48, "frames": 10},
    "optical_flow": {"strides": [1, 3], "options": {"preset": "ultrafast"}},
}


def build(name: str, settings: dict) -> None:
    change_params(paths.PARAMS, {"datasets": {name: {"segmentation_model": {"architecture": None}, **settings}}})
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    raw_scan.scan(name)
    for stage in ("clips", "segmentation_model", "optical_flow", *MAPS, "extra_maps", "dataset"):
        summary = runner.run(stage, name)
        assert not summary.failed, summary.errors()


def stored(name: str) -> list[dict[str, list]]:
    """Returns all arrays of each clip, except its optical flow."""
    found = []
    for row in manifest.clips(paths.stage(name, "clips")):
        files = [paths.stage(name, "clips") / row["clip"] / "frames.zip"]
        files += [file for stage in MAPS for file in (paths.stage(name, stage) / row["clip"]).glob("*.zip")]
        found.append(
            {array: file[array][:] for file in map(arrays.reading, files) for array in file.names()}
            | {"split": row["split"]}
        )
    return found


def street(split: str) -> tuple[str, dict]:
    """Its objects have ids like those of Cityscapes, and two of its classes are black."""
    write(f"raw/{split}_B/a/{{}}.png", frame, range(10))
    write(f"raw/{split}_A/a/{{}}.png", lambda t: np.where(label(t) == 23, t % 2, label(t)).astype(np.uint8), range(10))
    write(f"raw/{split}_inst/a/{{}}.png", lambda t: np.array([0, 1001, 3], np.uint16)[objects(t)], range(10))
    return "paired", {"edges": {"backend": "canny"}, "source": {"instances_linked": True, "no_instance": 0}}


def face(split: str) -> tuple[str, dict]:
    write(f"raw/{split}_img/a/{{}}.png", frame, range(10))
    (folder := Path(f"raw/{split}_keypoints/a")).mkdir(parents=True)
    for t in range(10):
        np.savetxt(folder / f"{t}.txt", np.random.default_rng(t).uniform(5, 40, (68, 2)), delimiter=",")
    return "paired_faces", {}


def person(split: str) -> tuple[str, dict]:
    write(f"raw/{split}_img/a/{{}}.png", frame, range(10))
    write(
        f"raw/{split}_densepose/a/{{}}.png",
        lambda t: ((objects(t) == 2)[..., None] * (200, 90 + t, 5)).astype(np.uint8),
        range(10),
    )
    (folder := Path(f"raw/{split}_openpose/a")).mkdir(parents=True)
    for t in range(10):
        points = np.random.default_rng(0).uniform((86, 22, 0.5), (91, 38, 1), (1, 137, 3)).astype(
            np.float32
        ) + np.float32([0, t / 9, 0])
        keypoint_files.write_openpose(folder / f"{t}.json", points)
    return "paired_poses", {}


@pytest.fixture
def make(project, monkeypatch):
    paths.PARAMS.write_text(PARAMS_TEXT)
    monkeypatch.setattr("pipeline.engine.checks.preflight.check", lambda *_: None)  # it would download weights

    def make(kind) -> None:
        kind("train")
        like, settings = kind("test")
        new_dataset.run("x", Path("raw"), like)
        build("x", SMALL | settings)

    return make


@pytest.mark.parametrize(
    ("kind", "names"), [(street, {"label", "instance", "edge"}), (face, {"landmarks"}), (person, {"iuv", "keypoints"})]
)
@pytest.mark.slow
def test_folders_are_read_back_to_the_same_arrays(make, kind, names):
    make(kind)
    shutil.rmtree("raw")
    main(["export-dataset", "x", "out"])
    new_dataset.run("again", Path("out"), "paired")
    build("again", {"optical_flow": SMALL["optical_flow"]})
    assert len(stored("x")) == 2 and names < stored("x")[0].keys()
    np.testing.assert_equal(stored("again"), stored("x"))


@pytest.mark.slow
def test_videos_have_exact_labels(make):
    make(street)
    main(["export-dataset", "x", "out", "--videos"])

    def decoded(file: str, pixels: str) -> np.ndarray:
        with av.open(f"out/{file}") as video:
            assert video.streams.video[0].guessed_rate == 17
            return np.stack([one.to_ndarray(format=pixels) for one in video.decode(video=0)])

    for row, clip in zip(pd.read_csv("out/metadata.csv").itertuples(), stored("x"), strict=True):
        assert (row.split, row.num_frames) == (clip["split"], 10)
        np.testing.assert_array_equal(decoded(row.label_ids, "gray"), clip["label"])
        np.testing.assert_array_equal(decoded(row.instance_ids, "gray16le"), clip["instance"])
        np.testing.assert_array_equal(
            decoded(row.segmentation, "rgb24"), palettes.load("out/palette.yaml").paint(clip["label"])
        )
        np.testing.assert_array_equal(decoded(row.edges, "rgb24"), clip["edge"].repeat(3, axis=-1))
        assert np.abs(decoded(row.video, "rgb24").astype(int) - clip["rgb"]).mean() < 10  # the grain loses its colour


@pytest.mark.slow
def test_nothing_is_overwritten_and_nothing_stale_is_exported(make):
    make(street)
    with pytest.raises(SystemExit, match="raw exists already"):
        main(["export-dataset", "x", "raw"])
    change_params(paths.PARAMS, {"datasets": {"x": {"clips": {"width": 64}}}})
    runner.run("clips", "x")
    with pytest.raises(SystemExit, match="incomplete or out of date: run `vid2vid run x --stage dataset`"):
        main(["export-dataset", "x", "out"])
    assert not Path("out").exists()
