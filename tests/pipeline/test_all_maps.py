"""Runs all stages from the dataset to the report on tiny clips with different maps."""

import json

import numpy as np
import pytest
from PIL import Image

from pipeline import params, paths
from pipeline.context import StageContext, TrainingContext
from pipeline.evaluation import evaluate
from pipeline.evaluation.report import report
from pipeline.inference import synthesize
from pipeline.inference.generator import TrainedGenerator
from pipeline.io import arrays, video
from pipeline.preprocessing.dataset import dataset
from pipeline.training import train
from tests.support.mapped_clips import TRAINING, MappedClips
from tests.support.reports import Page
from tests.support.synthesized_clips import EVALUATION

GENERATOR = {**TRAINING.generator.model_dump(), "width": 4, "downsamplings": 2, "blocks": 1, "foreground": False}
DISCRIMINATOR = {"width": 4, "layers": 2, "scales": 1}
TINY = params.Train.model_validate(
    {
        **TRAINING.model_dump(),
        **{
            "generator": GENERATOR,
            "image_discriminator": DISCRIMINATOR,
            "video_discriminator": {**DISCRIMINATOR, "strides": [1]},
        },
        **{"steps": 2, "log_every": 1, "save_every": 2, "preview_every": 2},
    }
)


def run_all(clips: MappedClips) -> None:
    maps = clips.maps()
    read = {stage: clips.folder(stage) for stage in ("clips", "optical_flow", "dataset")}
    for split in ("train", "test"):
        inputs = {
            "clips": read["clips"],
            "optical_flow": read["optical_flow"],
            "context": StageContext(read["dataset"]),
        }
        dataset.run_split(split, **inputs, maps=maps, p=params.Dataset(exclude=[], min_frames=6))
    context = TrainingContext(clips.folder("train"), work=clips.folder("work"), watch=clips.folder("watch"))
    train.run(**read, maps=maps, p=TINY, context=context)
    for clip in ("whole", "cut"):
        synthesize.run_clip(
            read["clips"] / clip,
            maps.for_clip(clip),
            train=clips.folder("train"),
            train_image_generator=clips.folder("none"),
            p=params.Synthesize(first_frame="itself", crf=30),
            context=StageContext(clips.folder(f"synthesize/{clip}"), made_by={"libraries": {}}),
        )
    made = {"synthesize": clips.folder("synthesize"), "segmentation": maps.folders.get("segmentation")}
    evaluate.run(
        **read,
        **made,
        segmentation_model=clips.folder("none"),
        p=EVALUATION,
        context=StageContext(clips.folder("evaluate")),
    )
    report.run(
        **{stage: clips.folder(stage) for stage in ("clips", "dataset", "train", "synthesize", "evaluate")},
        maps=maps,
        p=params.Report(clips=2, crf=30),
        training=TINY,
        dataset_name="mine",
        context=StageContext(clips.folder("report"), made_by={"key": "feed"}),
    )


@pytest.mark.slow
@pytest.mark.parametrize("has", [{"face"}, {"iuv"}, {"labels", "canny", "iuv"}], ids=["face", "dance", "all"])
def test_all_stages_use_the_part_of_a_clip_that_shows_a_face_or_person(has, tmp_path):
    clips = MappedClips(tmp_path, has)
    clips.add("training", "train", 8)
    clips.add("whole", "test", 7)
    clips.add("cut", "test", 12, missing=[2, 9])  # 3 to 8 are used
    run_all(clips)

    cut = clips.maps().for_clip("cut")
    assert TrainedGenerator(paths.networks(tmp_path / "train"), "cpu").kind == cut.kind
    made = arrays.reading(tmp_path / "synthesize/cut" / "frames.zip")
    assert made["rgb"].shape == (6, 32, 48, 3) and made.attributes["first_frame"] == 100 + 3

    scores = json.loads((tmp_path / "evaluate" / "metrics.json").read_text())
    assert {"clips": 2, "frames": 7 + 6, "given_frames": 0}.items() <= scores["test"].items()
    real = arrays.reading(tmp_path / "clips/cut" / "frames.zip")["rgb"][3:9]
    psnr = -10 * np.log10(np.square(real / 255 - made["rgb"][:] / 255).mean())
    (row,) = [row for row in scores["clips"] if (row["clip"], row["method"]) == ("cut", "vid2vid")]
    assert row["psnr"] == pytest.approx(psnr, abs=1e-3)
    assert ("mean_colour_per_label" in scores) == ("labels" in has)

    page, media = tmp_path / "report", tmp_path / "report" / "media"
    assert f"made from {' and '.join(cut.kind.names())}" in Page((page / "index.html").read_text()).words()
    assert video.properties(media / "cut.maps.mp4").num_frames == 6
    np.testing.assert_array_equal(Image.open(media / "cut.maps.png"), cut.picture(3))
