"""Shows the results of a dataset on one page -> reports/<dataset>/index.html.

The page can be opened from disk. It has no dates, host names or paths, so that equal inputs give equal bytes.
"""

import json
import shutil
from collections.abc import Callable, Hashable, Mapping
from fractions import Fraction
from itertools import accumulate
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.evaluation.report import page
from pipeline.evaluation.report.players import PlayerVideo, real_video_caption, write_videos
from pipeline.evaluation.report.score_table import ModelScores
from pipeline.inference import provenance
from pipeline.io import arrays
from pipeline.io.palettes import Class, Palette
from pipeline.io.split_table import read_index
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.maps import MapKind, Maps
from pipeline.params.extra_maps import INPUT
from pipeline.params.metrics import BASELINE_MEANINGS, CUSTOM_LABEL, METHOD_LABELS, WARPED_REFERENCE
from pipeline.params.phases import TEST_CYCLE
from pipeline.preprocessing.segmenter.scores import label_scores
from pipeline.training.curves import loss_curves
from pipeline.vision import visualize

STILLS = 5
"""Number of frames in the picture that shows a clip from the first frame to the last."""
PREVIEWS = 3
"""Number of preview images from the training."""
CURVES = {
    "test_perceptual": "How different test frames look from the real ones. Neighbouring points measure different "
    f"frames, so compare points {TEST_CYCLE} steps apart. A lasting rise within a phase suggests overfitting.",
    "perceptual": "How different training frames look from the real ones.",
    "reconstruction": "How far the colours of training frames are from the real ones.",
    "generator_total": "The weighted sum of all losses of the generator.",
}
"""The columns of losses.csv that the page shows."""

ShownAs = Callable[[tuple[PlayerVideo, ...], Path, Path, int], tuple[PlayerVideo, ...]]
"""Can replace the videos of a clip.
Also takes the folders of the real and the generated clip, and the first frame that is used."""


def run(
    clips: Path,
    maps: Maps,
    dataset: Path,
    train: Path,
    synthesize: Path,
    evaluate: Path,
    p: params.Report,
    training: params.Train,
    dataset_name: str,
    context: StageContext,
    template: str = "report.html.j2",
    shown_as: ShownAs = lambda videos, clip, made, first: videos,
) -> None:
    """Writes `index.html`, and the videos and pictures that it shows."""
    test_clips = read_index(dataset, "test")
    left_out = json.loads((evaluate / "metrics.json").read_text())["test"].get("left_out", {})
    test_clips = test_clips[~test_clips["clip"].isin(left_out)]  # type: ignore[assignment]
    longest_first = test_clips.sort_values("num_frames", ascending=False, kind="stable").to_dict("records")
    clip = longest_first[0]["clip"]
    kind = maps.for_clip(clip).kind
    is_custom = training.generator.kind.runs_user_code
    made_by = f"the {CUSTOM_LABEL}" if is_custom else "vid2vid"
    real_caption = real_video_caption(arrays.reading(clips / clip / "frames.zip"))
    values = {
        "name": dataset_name,
        "key": context.made_by["key"],
        "maps_are": " and ".join(kind.names()),
        "given_frames": arrays.reading(synthesize / clip / "frames.zip").attributes["given_frames"],
        "clips": [
            _write_videos(row, clips, maps, synthesize, context.out / "media", p.crf, shown_as, made_by)
            for row in longest_first[: p.clips]
        ],
        "live": _live_input(kind),
        "training": training,
        "has_generator": bool(training.generator_steps),
        "can_be_played": bool(training.generator_steps) and training.generator.kind.can_be_played,
        "takes_reference": training.generator.kind.takes_reference,
        "has_refiner": training.trains_refiner,
        "sees_real_edges": bool(kind.palette) and kind.has(EdgeCondition),
        "takes_video": not kind.palette,
        "classes": _classes_by_frequency(dataset, kind.palette) if kind.palette else [],
        "label_miou": _label_miou(clips, maps, clip),
        "simulated_motion": arrays.reading(clips / clip / "frames.zip").attributes.get("simulated_motion", False),
        **score_values(evaluate, real_caption, is_custom=is_custom),
        **training_values(train, training, context.out / "media"),
    }
    page.write(context.out, template, values)


def _live_input(kind: MapKind) -> str:
    """Says what `vid2vid play` gives the model."""
    if kind.palette:
        return "what you draw"
    return "a test clip" if kind.only and kind.only.name == INPUT else "what a camera sees"


def _label_miou(clips: Path, maps: Maps, clip: str) -> float | None:
    """Returns the mIoU of labels that the pipeline has found, if test frames have true ones."""
    file = maps.for_clip(clip).files().get("segmentation")
    backend = file.attributes.get("parameters", {}).get("p", {}).get("backend", "given") if file else "given"
    return None if backend == "given" else label_scores(clips, maps.folders["segmentation"]).get("miou")


def score_values(evaluate: Path, real: str, *, is_custom: bool = False) -> dict[str, Any]:
    """Returns the values for the table of scores. `real` is the name of the real video there."""
    scores = json.loads((evaluate / "metrics.json").read_text())
    baselines = {METHOD_LABELS[name]: meaning for name, meaning in BASELINE_MEANINGS.items() if name in scores}
    return {"table": ModelScores.of(scores, is_custom=is_custom, real=real), "scores": scores, "baselines": baselines}


def training_values(train: Path, p: params.Train, media: Path | None) -> dict[str, Any]:
    """Returns the values for training.html.j2, and copies the previews to `media`, if it is given."""
    record = provenance.read(paths.networks(train))
    remarks = paths.networks(train) / "remarks.txt"
    if not remarks.is_file():  # before 0.17
        remarks = train / "remarks.txt"
    return {
        "remarks": remarks.read_text().splitlines() if remarks.is_file() else [],
        **_curve_values(pd.read_csv(paths.losses(train)), p),
        "previews": _copy_previews(train, media) if media else [],
        "settings": provenance.flat_settings(record.get("settings") or {"train": p.model_dump(mode="json")}),
        "record": provenance.summary(record),
    }


def _curve_values(losses: pd.DataFrame, p: params.Train) -> dict[str, Any]:
    """Returns the curves that say most, and the places at which a phase ends, in percent of their width."""
    meanings = CURVES | dict.fromkeys(p.own_terms(), "Your custom loss.")
    curves = loss_curves(losses.filter(["step", *meanings]), from_zero=False)
    last = losses["step"].max()
    ends = [100 * end / last for end in accumulate(phase.steps for phase in p.phases()) if end < last]
    return {"curves": curves, "meanings": meanings, "phase_ends": ends, "last_step": last}


def _write_videos(
    row: Mapping[Hashable, Any],
    clips: Path,
    maps: Maps,
    synthesize: Path,
    media: Path,
    crf: int,
    shown_as: ShownAs,
    made_by: str,
) -> dict[str, Any]:
    """Writes the videos and the stills of a clip. Returns what the page needs to show them.

    `row`: the clip in the table of the dataset.
    """
    name, first, num_frames = row["clip"], row["start"], row["num_frames"]
    real = arrays.reading(clips / name / "frames.zip")
    saved = arrays.reading(synthesize / name / "frames.zip")  # begins with frame `first` of the clip
    made = saved["rgb"]
    clip_maps = maps.for_clip(name)
    stored: tuple[PlayerVideo, ...] = (
        PlayerVideo("made", f"made by {made_by}", lambda t: made[t]),
        PlayerVideo(
            "maps", f"from these {' and '.join(clip_maps.kind.names())}", lambda t: clip_maps.picture(first + t)
        ),
        PlayerVideo("real", real_video_caption(real), lambda t: real["rgb"][first + t]),
    )
    if WARPED_REFERENCE in saved:
        stored += (PlayerVideo("warped", "the reference, warped along the maps", saved[WARPED_REFERENCE].__getitem__),)
    videos = shown_as(stored, clips / name, synthesize / name, first)
    num_frames = videos[0].num_frames or num_frames
    stills = [videos[0].frame(t) for t in np.linspace(0, num_frames - 1, STILLS).round().astype(int).tolist()]
    visualize.save(media / f"{name}.stills.png", visualize.side_by_side(stills))
    rate = Fraction(real.attributes["frames_per_second"])
    half_speed = num_frames < 2 * rate  # less than two seconds
    return {
        **write_videos(media, name, videos, num_frames, str(rate / 2 if half_speed else rate), crf),
        "half_speed": half_speed,
    }


def _classes_by_frequency(dataset: Path, palette: Palette) -> list[Class]:
    """Returns the classes that occur in the training clips, the most frequent first."""
    shares = pd.read_csv(dataset / "train_classes.csv").set_index("id")["share"]
    return sorted((c for c in palette.classes if shares.get(c.id, 0) > 0), key=lambda c: -shares[c.id])


def _copy_previews(train: Path, media: Path) -> list[dict[str, Any]]:
    """Copies a few of the pictures that the training saved, from the first to the last."""
    previews = sorted(paths.previews(train).glob("*.png"))
    places = np.linspace(0, len(previews) - 1, PREVIEWS).round().astype(int).tolist() if previews else []
    chosen = [previews[i] for i in sorted(set(places))]  # without duplicates, if there are few pictures
    names = {path: paths.LAST_PREVIEW if path == previews[-1] else f"preview.{path.name}" for path in chosen}
    for path, name in names.items():
        shutil.copyfile(path, media / name)
    return [{"step": int(path.stem), "file": name} for path, name in names.items()]
