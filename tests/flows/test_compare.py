"""`vid2vid compare` with the videos of other methods, in a stored project."""

import json
import shutil
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from flows.experiments import _sequence_groups
from pipeline import params, paths
from pipeline.__main__ import main
from pipeline.commands.score import other_methods
from pipeline.errors import InputError
from pipeline.evaluation.real_clips import RealClip
from pipeline.io import arrays
from pipeline.params.file import load
from pipeline.vision import visualize
from tests.support.experiments import base, printed  # noqa: F401
from tests.support.stored_projects import as_released  # noqa: F401

pytestmark = pytest.mark.slow


def save_own_frames():
    main(["scan", "base"])
    for file in Path("data/base/synthesize").glob("*/frames.zip"):
        rgb = arrays.reading(file)["rgb"]
        for t in range(len(rgb)):
            visualize.save(Path(f"results/{file.parent.name}_out/{t}.png"), rgb[t])
    return sorted(Path("results").iterdir())


def clip_scores(method):
    return pd.read_csv("reports/base.compare/clip_scores.csv", index_col="method").loc[method].select_dtypes("number")


def test_our_own_frames_reproduce_the_scores_of_the_report(capsys):
    save_own_frames()
    assert "vid2vid compare base other=RESULTS" in printed(capsys, "export-dataset base inputs --split test --videos")
    assert set(pd.read_csv("inputs/metadata.csv")["split"]) == {"test"}
    assert "Intervals need at least 10" in printed(capsys, "compare base real=results")
    stored = clip_scores("base")
    assert clip_scores("real").to_numpy() == pytest.approx(stored.to_numpy(), rel=1e-3)  # from another processor
    main(["compare", "real=results", "base", "--given-frames", "3"])
    assert np.array_equal(clip_scores("real"), clip_scores("base"))
    assert clip_scores("base")["frames"].equals(stored["frames"] - 3)

    main(
        ["score", "data/base/clips", "data/base/synthesize", "--only", "sharpness", "--offset", "0", "--out", "scored"]
    )
    of_score, of_report = (
        json.loads(Path(f"{out}/metrics.json").read_text()) for out in ("scored", "data/base/evaluate")
    )
    assert of_score["fake"]["sharpness"] == pytest.approx(of_report["vid2vid"]["sharpness"])
    with pytest.raises(SystemExit, match=r"scored is a folder of scores: .* LABEL=FOLDER"):
        main(["compare", "base", "scored"])


def test_a_short_or_missing_video_is_named():
    last = save_own_frames()[-1]
    name = last.name.removesuffix("_out")
    (last / "0.png").unlink()
    with pytest.raises(SystemExit, match=f"other: the video of {name} has .* frames, but the clip has"):
        main(["compare", "base", "other=results"])
    shutil.rmtree(last)
    with pytest.raises(SystemExit, match=f"other: results has no video of {name}:"):
        main(["compare", "base", "other=results"])
    assert not Path("reports/base.compare").exists()


def test_further_videos_of_a_clip_are_named(capsys):
    for name in ("results/run", "results/walk", "results/walk_out", "results/catwalk", "both/a/walk", "both/b/walk"):
        for t in range(2):
            visualize.save(Path(f"{name}/{t}.png"), np.zeros((16, 16, 3), np.uint8))
    other_methods._find_results("other", Path("results"), ["run", "walk"])
    assert "not scored: walk_out; if" in capsys.readouterr().err
    with pytest.raises(InputError, match="to choose among a/walk.* b/walk, name a subfolder"):
        other_methods._find_results("other", Path("both"), ["walk"])


@pytest.mark.parametrize("exported", [range(12), range(3, 10)])
def test_a_video_begins_like_its_export_where_frames_show_nobody(exported):
    frames = [np.full((16, 16, 3), t, np.uint8) for t in range(12)]
    arrays.write(Path("frames.zip"), {}, rgb=frames)
    for t in exported:
        visualize.save(Path(f"results/walk/{t}.png"), frames[t])
    clip = RealClip("walk", range(4, 10), 1, Path(), None)
    video = other_methods.open_folder("other", Path("results"), [clip], checks_copies=False).open_video("walk")
    assert [video(t).max() for t in range(7)] == [*range(3, 10)]


@pytest.mark.parametrize(("like", "suffix"), [("videos", ".mp4"), ("camvid", "/0.png")])
def test_groups_are_known_without_the_footage(like, suffix):
    changes = {"path": "absent", "group_by": "{group}", "reading": params.READING, "frames": ".", "labels": None}
    source = load(paths.PARAMS).example(like).source.model_copy(update=changes)
    groups = _sequence_groups(source, [f"{name}{suffix}" for name in ("a b/1", "a b/2", "c/1")])
    assert groups == {"a_b-1": "a b", "a_b-2": "a b", "c-1": "c"}
