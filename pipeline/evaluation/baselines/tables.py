"""Scores the videos of all methods -> reports/<dataset>.tables/ with index.html, tables.csv and tables.tex."""

import json
import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial
from itertools import zip_longest
from pathlib import Path
from typing import Any

import pandas as pd

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.errors import with_unit
from pipeline.evaluation.baselines import prediction_scores
from pipeline.evaluation.baselines.methods import METHODS, Method
from pipeline.evaluation.map_scores import true_labels
from pipeline.evaluation.real_clips import RealClip, real_clips
from pipeline.evaluation.report import page
from pipeline.evaluation.report.comparison import describe_chance, with_intervals
from pipeline.evaluation.report.players import PlayerVideo, real_video_caption, write_videos
from pipeline.evaluation.report.score_table import TableRow, as_latex, describe_left_out, describe_winner, score_rows
from pipeline.evaluation.scoring import drop_unsuitable_metrics, score
from pipeline.evaluation.seen_footage import SplitFacts, TrainingFootage, fair_test
from pipeline.io import manifest
from pipeline.io.split_table import read_index
from pipeline.maps.conditions.maps import Maps
from pipeline.params.metrics import REAL

LABELS = {name: method.label for name, method in METHODS.items()} | {"copy_last_frame": "copy last frame"}
MEANINGS = {
    "custom": "is the generator of your own code",
    "vid2vid": "generates each frame from its maps, and from the frames that it has generated before",
    "pix2pix_hd": "is a model for single images, so it generates each frame alone",
    "covst": "(Coherent Online Video Style Transfer) is the image model pix2pixHD with the previous frame's features, "
    "which it warps by the real optical flow",
    "each_alone": "is vid2vid, but generates each frame alone",
    "no_foreground": "is vid2vid without its separate network for objects, such as cars",
    "no_video_discriminator": "is vid2vid, trained without the discriminator that judges motion",
    "no_warping": "is vid2vid, but does not reuse the pixels of its previous frame",
    "prednet": "is a recurrent network that predicts the next frame from the errors of its earlier predictions",
    "mcnet": "(Motion-Content Network) predicts the next frame from the last one and the changes before it",
    "predicted_maps": "predicts the next maps, from which vid2vid generates the frames",
    "copy_last_frame": "repeats the last real frame, and needs no training",
}
PROPOSED = ("custom", "vid2vid", "predicted_maps")
"""The first of these that a table has gets its first column, and is compared with the others."""
PREDICTED_MIOU = "How well the predicted maps agree with the real ones. 1: completely."


def run(
    clips: Path,
    maps: Maps,
    optical_flow: Path,
    segmentation_model: Path,
    dataset: Path,
    methods: Path,
    p: params.Evaluate,
    settings: params.Tables,
    shown: params.Report,
    training: params.Train,
    dataset_name: str,
    context: StageContext,
    split_facts: SplitFacts | None = None,
) -> None:
    """Writes the scores of each method as CSV and LaTeX, `index.html`, and the videos that it shows."""
    names = manifest.keys(methods)  # METHOD-SEED
    predictors = [name for name in names if _method(name).predicts]
    trained = {name: methods / name for name in names if name not in predictors}  # folders with videos
    first_seed = {name: folder for name, folder in trained.items() if name.endswith(f"-{settings.seeds[0]}")}
    vid2vid, media = methods / f"vid2vid-{settings.seeds[0]}", context.out / "media"
    all_clips = real_clips(clips, optical_flow, dataset, vid2vid)
    footage = TrainingFootage.of_dataset(clips, dataset, None)
    test, about = fair_test(all_clips, clips, dataset, footage, split_facts, context.for_clips)
    groups = _group_by_length(test, settings.long_frames)
    labels = true_labels(maps.folders.get("segmentation"), segmentation_model, test, p.segmenter)
    score_clips = partial(score, partial(_videos, trained), labels=labels, for_clips=context.for_clips)
    scores = {
        length: score_clips(group, drop_unsuitable_metrics(p, group), context.device)
        for length, group in groups.items()
        if group
    }
    table = _join_lengths(scores, list(trained), p).assign(footage=about["footage"])
    networks = {name.rpartition("-")[0]: _describe_networks(methods / name, training) for name in names}
    table["networks"] = [networks[method] for method in table["method"]]
    table.to_csv(context.out / "tables.csv", index=False)
    latex = (_as_latex(own, length, scores[length]["test"], settings) for length, own in _by_length(table))
    (context.out / "tables.tex").write_text("\n".join(latex), encoding="utf-8")
    predictions = pd.DataFrame()
    if predictors:
        predicted = prediction_scores.score(methods, predictors, test, maps, context.device, media)
        predictions = as_table(predicted, list(predicted))
        predictions.to_csv(context.out / "predictions.csv", index=False)
    longest = sorted(test, key=lambda clip: -len(clip.times))[: shown.clips]
    sequences = read_index(dataset, "test").set_index("clip")["sequence"]
    group_of = sequences.map(lambda name: split_facts["groups"].get(name, name) if split_facts else name)
    values = {
        "name": dataset_name,
        "key": context.made_by["key"],
        "clips": [_write_videos(clip, first_seed, maps.for_clip(clip.name), media, shown.crf) for clip in longest],
        "tables": {length: _page_table(own, scores[length], group_of) for length, own in _by_length(table)},
        "predictions": _page_predictions(predictions) if predictors else None,
        "compared": _proposed_first(table)["method"].unique().tolist(),
        "methods": METHODS,
        "labels": LABELS,
        "meanings": MEANINGS,
        "footage": about["footage"],
        "left_out": describe_left_out(about),
        "seeds": settings.seeds,
        "networks": networks,
        "is_paper_entry": _is_paper_entry(training, test[0]),
        "coarse_side": _coarse_side(vid2vid),
    }
    page.write(context.out, "tables.html.j2", values)


def _group_by_length(clips: list[RealClip], long_frames: int) -> dict[str, list[RealClip]]:
    return {
        "short": [clip for clip in clips if len(clip.times) < long_frames],
        "long": [clip for clip in clips if len(clip.times) >= long_frames],
    }


def _join_lengths(scores: dict[str, dict[str, Any]], names: list[str], p: params.Evaluate) -> pd.DataFrame:
    """Returns one table with the scores of the short clips and of the long ones."""
    tables = [as_table(own, names).assign(sequences=length, **_records(own, p)) for length, own in scores.items()]
    return pd.concat(tables)


def _by_length(table: pd.DataFrame) -> Iterable[tuple[Any, pd.DataFrame]]:
    return table.groupby("sequences", sort=False)


def _describe_networks(trained: Path, p: params.Train) -> str:
    """Returns the width of a method's generator, its perceptual network, and what custom code has trained it."""
    arguments = json.loads((paths.networks(trained) / "generator.json").read_text())["generator"]
    width = arguments.get("width") or arguments.get("options", {}).get("width")
    terms = [*pd.read_csv(paths.losses(trained), nrows=0)]
    parts = [f"width {width}"] * bool(width)
    if "perceptual" in terms:
        parts.append("VGG19" if p.vgg_weights else "MobileNetV2 instead of VGG19")
    if "custom_real" in terms:
        parts.append("custom discriminator")
    if any(term.endswith("_loss") for term in terms):
        parts.append("custom loss")
    return ", ".join(parts) or "no perceptual loss"


def _is_paper_entry(p: params.Train, clip: RealClip) -> bool:
    """Returns whether the paper's figures apply: its generator and VGG19 were trained on Cityscapes."""
    is_cityscapes = clip.frames.attributes.get("source_kind") == "cityscapes"
    return is_cityscapes and p.generator.architecture == "paper" and bool(p.vgg_weights) and not p.has_custom_objective


def _as_latex(table: pd.DataFrame, length: str, test: dict[str, Any], settings: params.Tables) -> str:
    rows = []
    for row in _rows(table):
        cells = (f"{cell} {below}".strip() for cell, below in zip_longest(row.cells, row.uncertainties, fillvalue=""))
        rows.append(replace(row, cells=[cell.replace("±", r"$\pm$") for cell in cells], uncertainties=()))
    labels = [f"{METHODS[row['method']].label} ({row['networks']})" for row in table.to_dict("records")]
    caption = f"Scores of {test['frames']:,} frames in {with_unit(test['clips'], 'clip')} of {table['footage'].iloc[0]}"
    seeds = f": mean and standard deviation of {len(settings.seeds)} seeds" * (len(settings.seeds) > 1)
    return as_latex(labels, rows, f"{caption}{seeds}. For sharpness, 1 is best.", label=f"methods-{length}")


def _proposed_first(table: pd.DataFrame) -> pd.DataFrame:
    rank = {method: number for number, method in enumerate(PROPOSED)}
    return table.sort_values("method", key=lambda methods: methods.astype(str).map(rank), kind="stable")


def _page_table(table: pd.DataFrame, scores: dict[str, Any], group_of: pd.Series) -> dict[str, Any]:
    """Returns the rows of a table, who wins, and what may be chance. `group_of`: the group of each test clip."""
    table = _proposed_first(table)
    labels = [LABELS[method] for method in table["method"]]
    clip_scores = [_mean_of_seeds(scores["clips"], method, group_of) for method in table["method"]]
    rows = []
    for row in _rows(table):
        below = zip_longest(row.uncertainties, with_intervals(row, clip_scores).uncertainties, fillvalue="")
        rows.append(replace(row, uncertainties=["\n".join(texts).strip() for texts in below]))
    test, num_groups = scores["test"], clip_scores[0]["group"].nunique()
    size = f"{test['frames']:,} frames in {with_unit(test['clips'], 'clip')} of {with_unit(num_groups, 'group')}"
    result = f"On {size}, {describe_winner(labels[0], labels[1:], rows)}"
    chance = describe_chance(labels[0], rows, num_groups)
    return {"labels": labels, "rows": rows, "test": test, "result": result, "chance": chance}


def _mean_of_seeds(rows: list[dict[str, Any]], method: str, group_of: pd.Series) -> pd.DataFrame:
    """Returns the scores of a method for each clip, with the clip's group."""
    own = pd.DataFrame(row for row in rows if row["method"].rpartition("-")[0] == method)
    means = own.drop(columns="method").set_index("clip").astype(float).groupby("clip").mean()
    return means.assign(group=group_of).reset_index()


def _page_predictions(table: pd.DataFrame) -> dict[str, Any]:
    """Returns a row for each predicted frame and metric, and who wins."""
    table = _proposed_first(pd.concat([table[1:], table[:1]]))  # the copy of the last frame comes last
    labels = [LABELS[method] for method in table["method"]]
    frames = [n for n in prediction_scores.FRAMES if f"psnr_{n}" in table]
    rows = []
    for n in frames:
        for row in _rows(table.rename(columns={name: re.sub(rf"_{n}(?!\d)", "", name) for name in table.columns})):
            assert row.metric
            sentence = PREDICTED_MIOU if row.metric.key == "miou" else row.metric.sentence
            metric = replace(row.metric, label=f"{row.metric.label} of frame {n}", sentence=sentence * (n == frames[0]))
            rows.append(replace(row, name=metric.label_and_arrow, metric=metric))
    result = f"In predictions, {describe_winner(labels[0], labels[1:], rows)}"
    return {"methods": [*table["method"]], "labels": labels, "frames": frames, "rows": rows, "result": result}


def _rows(table: pd.DataFrame) -> list[TableRow]:
    """Returns a row for each metric. With several seeds, it has standard deviations."""
    rows = []
    for row in score_rows(table.to_dict("records"), ranked=True):
        assert row.metric
        below = [f"± {value:.{row.decimals}f}" if pd.notna(value) else "" for value in table[f"{row.metric.key}_std"]]
        rows.append(replace(row, uncertainties=below if any(below) else ()))
    return rows


def _coarse_side(trained: Path) -> int | None:
    """Returns the shorter side of the frames that a method generates, if they are then upscaled."""
    side: int | None = json.loads((paths.networks(trained) / "generator.json").read_text()).get("coarse_side")
    return side


def _records(scores: dict[str, Any], p: params.Evaluate) -> dict[str, Any]:
    """Returns the network, the number of samples and so on of each score in `evaluate.metrics`."""
    return {name: value for name, value in scores["test"].items() if name.startswith(tuple(p.metrics))}


def _videos(folders: dict[str, Path], clip: RealClip) -> dict[str, Any]:
    return {**{name: clip.open_synthesized(folder) for name, folder in folders.items()}, REAL: clip.rgb}


def as_table(scores: dict[str, Any], names: Sequence[str]) -> pd.DataFrame:
    """Returns a row for each method: the mean of each metric over the seeds, and in METRIC_std the standard deviation.

    `names`: the keys of `scores` to use, as METHOD-SEED.
    """
    records = [{"method": name.rpartition("-")[0], **scores[name]} for name in names]
    rows = pd.DataFrame(records).astype({"method": "category"})
    groups = rows.groupby("method", sort=False, observed=True)
    return groups.mean().join(groups.std(ddof=1).add_suffix("_std")).reset_index()


def _method(name: str) -> Method:
    """Returns the method of a name METHOD-SEED."""
    return METHODS[name.rpartition("-")[0]]


def _write_videos(clip: RealClip, methods: dict[str, Path], maps: Maps, media: Path, crf: int) -> dict[str, Any]:
    """Writes the videos of a clip, and returns what the page needs to show them. `methods`: the folder of each."""
    videos = (
        *(PlayerVideo(name, _method(name).label, clip.open_synthesized(folder)) for name, folder in methods.items()),
        PlayerVideo("maps", " and ".join(maps.kind.names()), lambda t: maps.picture(clip.times[t])),
        PlayerVideo("real", real_video_caption(clip.frames), clip.rgb),
    )
    return write_videos(media, clip.name, videos, len(clip.times), clip.frames.attributes["frames_per_second"], crf)
