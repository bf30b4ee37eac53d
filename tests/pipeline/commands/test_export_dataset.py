"""`vid2vid export-dataset`, and reading its files back."""

import shutil
from pathlib import Path

import av
import numpy as np
import pandas as pd
import pytest

import vid2vid
from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine import runner
from pipeline.errors import InputError
from pipeline.io import arrays, manifest, palettes
from pipeline.project import new_dataset
from tests.conftest import change_params
from tests.support.small_datasets import (
    MAPS,
    SMALL,
    build,
    face,
    face_with_irises,
    make,  # noqa: F401
    person,
    street,
)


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


@pytest.mark.parametrize(
    ("kind", "names"),
    [
        (street, {"label", "instance", "edge"}),
        (face, {"landmarks"}),
        (face_with_irises, {"landmarks", "irises"}),
        (person, {"iuv", "keypoints"}),
    ],
)
@pytest.mark.slow
def test_folders_are_read_back_to_the_same_arrays(make, kind, names):  # noqa: F811
    make(kind)
    shutil.rmtree("raw")
    main(["export-dataset", "x", "out"])
    new_dataset.run("again", Path("out"), "paired")
    build("again", {"optical_flow": SMALL["optical_flow"]})
    assert len(stored("x")) == 2 and names < stored("x")[0].keys()
    np.testing.assert_equal(stored("again"), stored("x"))


@pytest.mark.slow
def test_a_clip_is_left_out_as_soon_as_it_is_excluded(make):  # noqa: F811
    make(street)
    (test,) = vid2vid.open_dataset("x", "test", frames=1).clips["clip"]
    change_params(paths.PARAMS, {"datasets": {"x": {"dataset": {"exclude": [test]}}}})
    main(["export-dataset", "x", "out"])
    assert pd.read_csv("out/metadata.csv")["split"].tolist() == ["train"] and not list(Path("out").glob("test*"))
    with pytest.raises(InputError, match="no clips of the split test"):
        vid2vid.open_dataset("x", "test", frames=1)


@pytest.mark.slow
def test_videos_have_exact_labels(make):  # noqa: F811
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
def test_nothing_is_overwritten_and_nothing_stale_is_exported(make):  # noqa: F811
    make(street)
    with pytest.raises(SystemExit, match="raw exists already"):
        main(["export-dataset", "x", "raw"])
    change_params(paths.PARAMS, {"datasets": {"x": {"clips": {"width": 64}}}})
    runner.run("clips", "x")
    with pytest.raises(SystemExit, match="is out of date, because .*: run `vid2vid run x --stage dataset`"):
        main(["export-dataset", "x", "out"])
    assert not Path("out").exists()
