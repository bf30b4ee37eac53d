from typing import get_args

import pandas as pd
import pytest

from pipeline import params, paths
from pipeline.context import StageContext, TrainingContext
from pipeline.errors import InputError
from pipeline.evaluation.baselines import methods, tables
from pipeline.evaluation.baselines.methods import METHODS
from pipeline.io import manifest
from pipeline.maps.conditions.maps import Maps
from pipeline.params.file import load
from tests.conftest import REPOSITORY
from tests.support.reports import Page
from tests.support.synthesized_clips import EVALUATION, SynthesizedClips


@pytest.mark.slow
def test_the_page_shows_the_scores_of_all_methods(tmp_path):
    """The frames of covst have six times as much noise as those of vid2vid."""
    clips = SynthesizedClips(tmp_path, {"drive-1": 6, "drive-2": 12})
    manifest.write(clips.folder("methods"), [{"clip": f"{method}-1", "key": "0"} for method in ("covst", "vid2vid")])
    for method in ("vid2vid-1", "covst-1"):
        (networks := paths.networks(clips.folder("methods") / method)).mkdir(parents=True)
        (networks / "generator.json").write_text('{"generator": {"width": 8}}')
        paths.losses(networks.parent).write_text("step,perceptual")
    tables.run(
        **clips.folders("clips", "optical_flow", "dataset", "methods"),
        maps=Maps(segmentation=clips.folder("segmentation")),
        segmentation_model=clips.folder("none"),
        p=EVALUATION,
        settings=params.Tables(methods=["vid2vid", "covst"], seeds=[1], long_frames=10),
        shown=params.Report(clips=1, crf=30),
        training=params.Train(),
        dataset_name="stripes",
        context=StageContext(clips.folder("tables"), made_by={"key": "feed" * 16}),
    )
    table = pd.read_csv(clips.folder("tables") / "tables.csv").set_index(["sequences", "method"])
    for length in ("short", "long"):
        assert table["psnr"][length, "vid2vid"] > table["psnr"][length, "covst"] + 12  # 6 times the noise is 15.6 dB
    page = Page((clips.folder("tables") / "index.html").read_text())
    assert {f"media/drive-2.{key}.mp4" for key in ("vid2vid-1", "covst-1", "maps", "real")} <= page.files
    assert (
        "Which is best on long clips?" in page.words() and "5.55" not in page.words()
    )  # the paper's figure is of Cityscapes
    assert 'On 12 frames in 1 clip of 1 group, vid2vid beats "COVST" in the most important score' in page.words()
    assert "any difference may be chance" in page.words() and "Coherent Online Video" in page.words()
    assert "width 8, MobileNetV2 instead of VGG19" in page.words()
    assert (clips.folder("tables") / "tables.tex").read_text().count(r"\begin{table*}") == 2


def test_the_table_has_mean_and_deviation_over_the_seeds():
    scores = {
        "vid2vid-1": {"psnr": 20.0},
        "vid2vid-2": {"psnr": 24.0},
        "covst-1": {"psnr": 10.0},
        "real": {"psnr": None},
    }
    table = tables.as_table(scores, ["vid2vid-1", "vid2vid-2", "covst-1"]).set_index("method")
    assert table["psnr"].to_dict() == {"vid2vid": 22.0, "covst": 10.0}
    assert table["psnr_std"]["vid2vid"] == pytest.approx(8**0.5)
    table = table.reset_index().assign(networks="width 8", footage="other videos")
    latex = tables._as_latex(table, "short", {"frames": 9, "clips": 1}, params.Tables(seeds=[1, 2]))
    assert r"{vid2vid (width 8)} & \textbf{22.00 $\pm$ 2.83} \\" in latex and r"(width 8)} & 10.00 \\" in latex


def test_intervals_are_of_the_mean_over_the_seeds():
    psnrs = {"covst-1": 22.0, "covst-2": 24.0, "vid2vid-1": 20.0, "vid2vid-2": 20.0}
    clips = [{"clip": str(n), "method": name, "frames": 5, "psnr": psnrs[name]} for name in psnrs for n in range(10)]
    scores = {name: {"psnr": psnr} for name, psnr in psnrs.items()} | {"test": {"frames": 50, "clips": 10}}
    group_of = pd.Series({str(n): str(n) for n in range(10)})
    shown = tables._page_table(tables.as_table(scores, [*psnrs]), scores | {"clips": clips}, group_of)
    (row,) = shown["rows"]
    assert (row.cells, row.best, row.uncertainties) == (["20.00", "23.00"], [1], ["± 0.00", "± 1.41\n[+3.00, +3.00]"])
    assert 'the baseline "COVST" beats vid2vid' in shown["result"] and "difference from vid2vid" in shown["chance"][0]


def test_each_predicted_frame_has_its_own_winner():
    scores = {"copy_last_frame-0": {"psnr_1": 30.0, "psnr_10": 10.0}, "prednet-1": {"psnr_1": 25.0, "psnr_10": 15.0}}
    shown = tables._page_predictions(tables.as_table(scores, [*scores]))
    winners = [(row.name, shown["labels"][row.best[0]]) for row in shown["rows"]]
    assert winners == [("PSNR of frame 1 ↑", "copy last frame"), ("PSNR of frame 10 ↑", "PredNet")]


@pytest.mark.parametrize(("method", "width"), [("prednet", 48), ("mcnet", 64)])
def test_networks_of_other_papers_are_never_wider_than_published(method, width):
    all_params = load(REPOSITORY / "params.yaml")
    for dataset, expected in (("cityscapes", width), ("tables", 16)):
        assert METHODS[method].change(all_params.entry(dataset).train).generator.width == expected


def test_every_method_has_a_name_in_params():
    assert tuple(METHODS) == get_args(params.MethodName) and tables.MEANINGS.keys() == tables.LABELS.keys()


def test_an_ablation_of_a_part_that_is_not_used_is_refused(tmp_path):
    smoke = load(REPOSITORY / "params.yaml").entry("smoke")
    folders = ("clips", "optical_flow", "dataset")
    with pytest.raises(InputError, match="no_foreground is the same as vid2vid here"):
        methods.run(
            **dict.fromkeys(folders, tmp_path),
            maps=Maps(segmentation=tmp_path),
            method="no_foreground",
            seed=1,
            p=smoke.train,
            videos=smoke.synthesize,
            models={},
            context=TrainingContext(tmp_path, work=tmp_path, watch=tmp_path),
        )
