"""`vid2vid compare` with the videos of other methods, in a stored project."""

import json
import shutil
from pathlib import Path
from unittest.mock import Mock

import av
import numpy as np
import pandas as pd
import pytest
from PIL import Image

from flows import compare
from flows.compare_request import Request
from flows.experiments import Experiment
from pipeline import paths
from pipeline.__main__ import main
from pipeline.commands.score import other_methods
from pipeline.commands.score.pairing_check import PairingOptions
from pipeline.engine.checks.split_leaks import sequence_groups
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
    assert clip_scores("real").to_numpy() == pytest.approx(stored.to_numpy(), rel=3e-3)  # stored with OpenCV 4
    main(["compare", "real=results", "base", "--given-frames", "3", "--baselines"])
    assert np.array_equal(clip_scores("real"), clip_scores("base"))
    assert clip_scores("base")["frames"].equals(stored["frames"] - 3)
    assert clip_scores("copy first frame")["frames"].tolist() == clip_scores("base")["frames"].tolist()

    options = ["--only", "sharpness", "--offset", "0", "--common-frames"]  # training clips have no partners
    main(["score", "data/base/clips", "data/base/synthesize", *options, "--out", "scored"])
    of_score, of_report = (
        json.loads(Path(f"{out}/metrics.json").read_text()) for out in ("scored", "data/base/evaluate")
    )
    assert of_score["fake"]["sharpness"] == pytest.approx(of_report["vid2vid"]["sharpness"])
    with pytest.raises(SystemExit, match=r"scored is a folder of scores: .* LABEL=FOLDER"):
        main(["compare", "base", "scored"])


def test_a_labelled_folder_with_weights_holds_videos_unless_models_are_scored_on_a_dataset():
    """The folder of a method of the tables has both."""
    names = ["base", "method=data/base/train"]
    options = {"--pair-by": [], "--offset": [], "--fit": []}
    plain, on = (Request.parse(names, ["base"], options, None, on=on, common_frames=False) for on in (None, "base"))
    assert (plain.models, plain.folders) == ({}, {"method": Path("data/base/train")})
    assert (on.models, on.folders) == ({"base": "base", "method": "data/base/train"}, {})


def test_a_shared_segmenter_is_an_equal_setting():
    own = Experiment("base", "base", "", Path())
    borrower = Mock(dataset="other", settings={compare.SEGMENTER: "base"})
    compare._name_shared_segmenter([own])
    assert compare.SEGMENTER not in own.settings
    compare._name_shared_segmenter([own, borrower])
    assert own.settings[compare.SEGMENTER] == "base"


def test_late_and_cropped_results_are_named_and_then_get_their_true_scores(capsys):
    main(["scan", "base"])
    expected = []
    for clip in other_methods.scored_clips("base", 0):
        real = np.stack([clip.rgb(t) for t in range(len(clip.times))])
        fake = real ^ 4  # each value is 4 levels off
        for t in range(len(real)):
            visualize.save(Path(f"late/{clip.name}/{t}.png"), fake[max(t - 1, 0)])
            visualize.save(Path(f"cut/{clip.name}/{t}.png"), fake[t, :, 2:-2])
        expected.append(len(real) - 1)
    for method, advice in {"late": "--offset late=-1", "cut": "--fit cut=crop"}.items():
        with pytest.raises(SystemExit, match=f"clearly better with {advice}"):
            main(["compare", "base", f"{method}={method}"])
    printed(capsys, "compare base late=late cut=cut --offset late=-1 --fit cut=crop")
    for method in ("late", "cut"):
        assert clip_scores(method)["psnr"].to_numpy() == pytest.approx(20 * np.log10(255 / 4), abs=1e-3)
    assert all(clip_scores(method)["frames"].tolist() == expected for method in ("base", "late", "cut"))
    caption = Path("reports/base.compare/comparison.tex").read_text()
    assert "A 1-frame delay in the videos of late is corrected" in caption and "are scored for cut, without" in caption


def save_with_a_copy(label, offset, start):
    """Frame `start` of each clip is copied. In all others, each value is 16 levels off."""
    for clip in other_methods.scored_clips("base", 0):
        for number, t in enumerate(range(offset, len(clip.times))):
            visualize.save(Path(f"{label}/{clip.name}/{number}.png"), clip.rgb(max(t, 0)) ^ (1 if t == start else 16))


def test_all_methods_skip_a_copied_frame_after_an_offset(capsys):
    main(["scan", "base"])
    save_with_a_copy("a", offset=2, start=2)
    save_with_a_copy("b", offset=0, start=0)
    command = "compare base a=a b=b --offset a=2 --offset b=0"
    text = printed(capsys, f"{command} --given-frames 0")
    assert "scores of a include 1 copied real frame" in text
    assert "scores of b include" not in text  # the offset of a skips that copy
    assert "copied real" not in printed(capsys, command)
    assert clip_scores("a")["frames"].tolist() == clip_scores("base")["frames"].tolist()
    assert clip_scores("a")["psnr"].to_numpy() == pytest.approx(20 * np.log10(255 / 16), abs=1e-3)


@pytest.mark.parametrize(("offset", "given", "copy"), [(2, 0, 2), (2, 1, 2), (2, 2, 2), (1, 3, 3), (-2, 0, 0)])
def test_a_copy_is_found_at_any_offset(offset, given, copy):
    save_with_a_copy("a", offset, copy)
    chosen = PairingOptions(offset=offset, given=given)
    method, _ = other_methods.open_folder("a", Path("a"), other_methods.scored_clips("base", given), chosen)
    assert [*method.copies] == [copy]


@pytest.mark.parametrize("option", ["--offset 1", "--offset base=1", "--offset other=nan", "--fit other=zoom"])
def test_a_wrong_pairing_option_is_named(option):
    with pytest.raises(SystemExit, match=f"{option}: "):
        main(["compare", "base", "other=data", *option.split()])


@pytest.mark.parametrize(
    ("name", "note"), [("walk/{}.png", ""), ("walk/{}.jpg", "are JPG files"), ("walk.gif", "are GIF files")]
)
def test_lossy_files_are_named_in_the_caption(name, note):
    frames = [np.full((16, 16, 3), 40 * t, np.uint8) for t in range(3)]
    arrays.write(Path("frames.zip"), {}, rgb=frames)
    first, *others = pictures = [*map(Image.fromarray, frames)]
    (file := Path("results", name)).parent.mkdir(parents=True)
    if file.suffix == ".gif":
        first.save(file, save_all=True, append_images=others, duration=40)
    else:
        for t, picture in enumerate(pictures):
            picture.save(str(file).format(t))
    clip = RealClip("walk", range(3), 0, Path(), None)
    method, _ = other_methods.open_folder("other", Path("results"), [clip], PairingOptions())
    assert note in method.note and bool(method.note) == bool(note)


@pytest.mark.parametrize(
    ("codec", "pixels", "crf", "note"),
    [("libx264rgb", "rgb24", 0, ""), ("libx264", "yuv420p", 0, "as YUV"), ("libx264rgb", "rgb24", 1, "can be lossy")],
)
def test_lossless_h264_is_not_called_lossy(codec, pixels, crf, note):
    frames = [np.full((16, 16, 3), 40 * t, np.uint8) for t in range(3)]
    arrays.write(Path("frames.zip"), {}, rgb=frames)
    Path("results").mkdir()
    with av.open("results/walk.mp4", "w") as file:
        stream = file.add_stream(codec, 25, {"crf": str(crf)}, width=16, height=16, pix_fmt=pixels)
        for frame in [*map(av.VideoFrame.from_ndarray, frames), None]:
            file.mux(stream.encode(frame))
    clip = RealClip("walk", range(3), 0, Path(), None)
    method, _ = other_methods.open_folder("other", Path("results"), [clip], PairingOptions())
    assert note in method.note and bool(method.note) == bool(note) and ("lossy" in method.note) == bool(crf)


def test_a_model_that_starts_from_real_frames_is_marked():
    experiment = Experiment("base", "base", "", Path())
    experiment.scores = {"test": {"clips": 2, "given_frames": 4}}
    method = experiment.as_method()
    assert method.label == "base (given)" and method.scored_with["evaluate.stride"] == 1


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


def test_common_frames_shortens_the_clips_of_all_methods():
    first, *others = save_own_frames()
    for folder in others:
        shutil.rmtree(folder)
    for file in first.glob("*.png"):
        if int(file.stem) >= 4:
            file.unlink()
    main(["compare", "base", "other=results", "--common-frames"])
    scores = pd.read_csv("reports/base.compare/clip_scores.csv")
    assert scores["frames"].tolist() == [4, 4] and scores["psnr"].nunique() == 1


def test_several_videos_of_a_clip_are_refused():
    for name in ("results/run", "results/walk", "results/walk_out", "results/catwalk", "both/a/walk", "both/b/walk"):
        for t in range(2):
            visualize.save(Path(f"{name}/{t}.png"), np.zeros((16, 16, 3), np.uint8))
    with pytest.raises(InputError, match="to choose among walk.* walk_out, name a subfolder"):
        other_methods._find_results("other", Path("results"), ["run", "walk"])
    with pytest.raises(InputError, match="to choose among a/walk.* b/walk, name a subfolder"):
        other_methods._find_results("other", Path("both"), ["walk"])


@pytest.mark.parametrize("exported", [range(12), range(3, 10)])
def test_a_video_begins_like_its_export_where_frames_show_nobody(exported):
    frames = [np.full((16, 16, 3), t, np.uint8) for t in range(12)]
    arrays.write(Path("frames.zip"), {}, rgb=frames)
    for t in exported:
        visualize.save(Path(f"results/walk/{t}.png"), frames[t])
    clip = RealClip("walk", range(4, 10), 1, Path(), None)
    video = other_methods.open_folder("other", Path("results"), [clip], PairingOptions())[0].open_video("walk")
    assert [video(t).max() for t in range(7)] == [*range(3, 10)]


@pytest.mark.parametrize(("like", "suffix"), [("videos", ".mp4"), ("camvid", "/0.png")])
def test_groups_are_known_without_the_footage(like, suffix):
    changes = {"path": "absent", "group_by": "{group}", "frames": ".", "labels": None}
    source = load(paths.PARAMS).example(like).source.model_copy(update=changes)
    groups = sequence_groups(source, [f"{name}{suffix}" for name in ("a b/1", "a b/2", "c/1")])
    assert groups == {"a_b-1": "a b", "a_b-2": "a b", "c-1": "c"}
