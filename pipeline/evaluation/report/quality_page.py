"""Lists all clips, the doubtful ones first and with videos -> reports/<dataset>.quality/index.html and quality.csv.

The score of a clip is the highest ratio of a flaw to its limit. Flaws that a clip either has or not have a fixed score.
"""

import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import pandas as pd
from jaxtyping import Bool, UInt8

from pipeline import params
from pipeline.context import StageContext
from pipeline.evaluation import lookalikes
from pipeline.evaluation.report import page
from pipeline.io import arrays, manifest, palettes
from pipeline.io.arrays import CONFIDENT
from pipeline.io.manifest import Row
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.keypoints.pose_map import pictures, pose_map
from pipeline.preprocessing.clips import filters
from pipeline.preprocessing.dataset import clip_preview
from pipeline.preprocessing.dataset.quality_metrics import changed_labels
from pipeline.runtime.progress import track
from pipeline.vision import visualize

FLAT_MAP_SCORE = 2.0
"""The least score of a clip with a flat map. For comparison: with the usual limits, a clip without anybody has 5."""
COPY_SCORE = 1.5
"""The least score of a clip that repeats one of its own split."""
COPY_OF_TEST_SCORE = 3.0
"""The least score of a clip that repeats a test clip, but is in another split."""
STILL_SCORE = 1.2
"""The least score of a clip without motion, among clips that move."""
NEARLY_A_TRANSITION = 2.0
"""A clip is doubtful if one of its `transitions.strengths` is above this. The stage `clips` usually cuts at 3."""
PANEL_WIDTH = 220
"""The least width of a wide picture on the page, in pixels."""
MANY_CLIPS = 1000
"""With more, reading their results shows its progress."""
RED = (230, 40, 40)

Files = dict[str, arrays.ArrayFile]
"""The files of a clip, by modality."""
Pictures = dict[str, UInt8[np.ndarray, "h w 3"]]
"""Caption -> picture."""


@dataclass(frozen=True)
class Flaw:
    """A kind of error in the maps. pipeline/preprocessing/dataset/quality.py computes the values."""

    key: str
    """Its name in the files and in `quality_page.limits`."""
    name: str
    """Its name on the page."""
    draw: Callable[[Files, int], Pictures]
    """Returns pictures that show the error in a frame. Takes the files of the clip and the frame number."""
    meaning: str
    """Its explanation on the page."""

    def number(self, value: float) -> str:
        """Formats a value. Returns an empty text if it was not measured in the clip."""
        if pd.isna(value):
            return ""
        return f"{value:.1f} per 100 frames" if self.key.startswith("object") else f"{100 * value:.1f} %"


def _draw_unsure_flow(files: Files, t: int) -> Pictures:
    rgb = files["frames"]["rgb"]
    unsure = files["optical_flow"]["confidence_1"][t] < CONFIDENT
    return {"the previous frame": rgb[t - 1], "the frame": rgb[t], "unsure pixels in red": _mark_in_red(rgb[t], unsure)}


def _draw_changed_labels(files: Files, t: int) -> Pictures:
    label, motion = files["segmentation"]["label"], files["optical_flow"]
    palette = palettes.Palette(**files["segmentation"].attributes["palette"])
    changed, _ = changed_labels(label[t - 1], label[t], motion["optical_flow_1"][t], motion["confidence_1"][t])
    marked = _mark_in_red(files["frames"]["rgb"][t], changed)
    return {
        "the previous labels": palette.paint(label[t - 1]),
        "the labels": palette.paint(label[t]),
        "changes in red": marked,
    }


def _draw_objects(files: Files, t: int) -> Pictures:
    rgb, instance = files["frames"]["rgb"], files["instances"]["instance"]
    before, now = (visualize.draw_objects(rgb[i], instance[i]) for i in (t - 1, t))
    return {"the frame": rgb[t], "the previous objects": before, "the objects": now}


def _draw_edges(files: Files, t: int) -> Pictures:
    return {
        "the frame": files["frames"]["rgb"][t],
        "its edges": np.repeat(files["edges"]["edge"][t][..., :1], 3, axis=2),
    }


def _draw_poses(files: Files, t: int) -> Pictures:
    captions = {"iuv": "the body surface", "keypoints": "the keypoints"}
    shown = [caption for array, caption in captions.items() if array in files["pose"]]
    drawings = dict(zip(shown, pictures(pose_map(files["pose"], t)), strict=True))
    return {"the frame": files["frames"]["rgb"][t], **drawings}


FLAWS = (
    Flaw(
        "unsure_flow",
        "Unsure optical flow",
        _draw_unsure_flow,
        "Share of pixels whose motion is not known. Training ignores it there.",
    ),
    Flaw(
        "label_flicker",
        "Label flicker",
        _draw_changed_labels,
        "Share of pixels whose label changes although they only moved.",
    ),
    Flaw(
        "object_breaks",
        "Objects that end or begin",
        _draw_objects,
        "Instance ids that end or begin inside the image, per 100 frames.",
    ),
    Flaw("lost_faces", "Frames without a face", _draw_edges, "Share of frames in which no face was found."),
    Flaw("lost_people", "Frames without a person", _draw_poses, "Share of frames in which the person was not found."),
)


def run(
    clips: Path,
    all_maps: Maps,
    optical_flow: Path | None,
    quality: Path,
    p: params.QualityPage,
    dataset_name: str,
    context: StageContext,
) -> None:
    """Writes `index.html` with its pictures, and `quality.csv`: the clips with their flaws, the worst first."""
    limits = p.limits.model_dump()
    rows = {row["clip"]: row for row in manifest.clips(clips)}
    ranked = rank_clips(list(rows.values()), quality, limits)
    ranked.drop(columns="score_of_maps").to_csv(context.out / "quality.csv", index=False, lineterminator="\n")
    folders = {"frames": clips, **({"optical_flow": optical_flow} if optical_flow else {}), **all_maps.folders}
    flaws = [flaw for flaw in FLAWS if flaw.key in ranked]
    measured: list[Any] = ranked.to_dict("records")
    cards = [_card(rows[row["clip"]] | row, flaws, limits) for row in measured]
    panels = _write_previews([*ranked["clip"][: p.previews]], clips, all_maps, context.out / "media")
    first = rows[cards[0]["name"]]
    ratio = round(max(1, len(panels)) * first["width"] / first["height"], 3)
    # Copies are not suggested, because a fixed camera may only look like one.
    suggested = clips_to_exclude(ranked.assign(score=ranked["score_of_maps"]))
    values = {
        "name": dataset_name,
        "clips": cards,
        "num_frames": int(ranked["num_frames"].sum()),
        "panels": panels,
        "previews": min(p.previews, len(cards)),
        "ratio": ratio,
        "card_width": round(max(PANEL_WIDTH, PANEL_WIDTH * ratio * 9 / 16)),
        "flaws": flaws,
        "limits": limits,
        "suggested": suggested,
        "exclude": json.dumps(suggested, ensure_ascii=False),
        "worst": {flaw.key: _save_pictures(flaw, ranked, folders, context.out / "media", p) for flaw in flaws},
        "key": context.made_by["key"],
    }
    page.write(context.out, "quality_page.html.j2", values)


def _write_previews(names: list[str], clips: Path, maps: Maps, media: Path) -> list[str]:
    """Writes a video of each of these clips. Returns the names of its panels."""
    media.mkdir(exist_ok=True)
    panels: list[str] = []
    for name in track(names, "rendering previews", len(names)):
        panels = clip_preview.write(clips / name, maps.for_clip(name), media / f"{name}.mp4")
    return panels


def rank_clips(clips: list[Row], quality: Path, limits: dict[str, float | None]) -> pd.DataFrame:
    """Returns one row for each clip, the worst first.

    Each flaw has the columns <key>, <key>_worst, <key>_frame and <key>_what: the fields of `Finding` in
    pipeline/preprocessing/dataset/quality.py. `flat_maps` names the maps that are nearly one level.
    `copy_of` and `copy_of_split` are the clip of another video or split that shows the same.
    `other_shot_at` is the frame of the sequence near which another shot may begin.
    """
    results, with_thumbnails, thumbnails = {}, [], []
    for clip in track(clips, "reading the clips" if len(clips) > MANY_CLIPS else "", len(clips)):
        file = arrays.reading(quality / clip["clip"] / "quality.zip")
        results[clip["clip"]] = file.attributes
        if "thumbnails" in file:
            with_thumbnails.append(clip)
            thumbnails.append(file["thumbnails"][0])
    originals = lookalikes.find_replays(with_thumbnails, thumbnails) | lookalikes.find_originals(
        with_thumbnails, thumbnails
    )
    rows = [_row(clip, results[clip["clip"]], originals.get(clip["clip"], {}), limits) for clip in clips]
    still = {clip["clip"] for clip in filters.standing_still(clips)}
    for row in rows:
        shows_person = "lost_faces" in row or "lost_people" in row  # lips and hands are too small for `motion`
        row["stands_still"] = row["clip"] in still and not shows_person
        row["score"] = max(row["score"], STILL_SCORE * row["stands_still"])
    table = pd.json_normalize(rows, sep="_").rename(columns=lambda name: name.removesuffix("_value"))
    frames = [f"{flaw.key}_frame" for flaw in FLAWS if flaw.key in table]
    table = table.astype(dict.fromkeys(frames, "Int64"))  # integers, even if some clips have no value
    return table.sort_values(["score", "clip"], ascending=[False, True], ignore_index=True)


def _row(clip: Row, result: dict[str, Any], original: Row, limits: dict[str, float | None]) -> Row:
    """Returns a row of `rank_clips`.

    `result`: the attributes of quality.zip. `original`: empty if the clip is no copy.
    """
    findings, flat_maps = result["findings"], result.get("flat_maps", [])
    scores = [finding["value"] / limit for name, finding in findings.items() if (limit := limits[name])]
    if flat_maps:
        scores.append(FLAT_MAP_SCORE)
    of_maps = max(scores, default=0.0)
    transition = result.get("transition", {"strength": 0.0})
    is_doubtful = transition["strength"] > NEARLY_A_TRANSITION
    if is_doubtful:
        scores.append(transition["strength"] / NEARLY_A_TRANSITION)
    if original:
        scores.append(COPY_SCORE if original["split"] == clip["split"] else COPY_OF_TEST_SCORE)
    return {
        **{name: clip[name] for name in ("clip", "split", "num_frames")},
        "score": round(max(scores, default=0.0), 4),
        "score_of_maps": round(of_maps, 4),
        **findings,
        "flat_maps": ", ".join(flat_maps),
        "other_shot_at": str(clip["first_frame"] + transition["frame"]) if is_doubtful else "",
        "copy_of": original.get("clip", ""),
        "copy_of_split": original.get("split", ""),
    }


def _card(row: Row, flaws: list[Flaw], limits: dict[str, float | None]) -> dict[str, Any]:
    """Returns what quality_page.js shows of a clip. `row` has the columns of both the manifest and `rank_clips`."""
    above = [flaw for flaw in flaws if (limit := limits[flaw.key]) and row[flaw.key] > limit]
    problems = {flaw.name: flaw.number(row[flaw.key]) for flaw in above}
    if row["flat_maps"]:
        problems["Nearly one level"] = row["flat_maps"]
    if row["stands_still"]:
        problems["Stands still"] = f"it moves by {float(row['motion']):g} % of its longer side per second"
    if row["copy_of"]:
        leak = "Repeats a training clip" if row["split"] == "test" else "Looks like a test clip"
        problems[leak if row["copy_of_split"] != row["split"] else "Looks like another video"] = row["copy_of"]
    if row["other_shot_at"]:
        problems["May show two shots"] = f"near frame {row['other_shot_at']}, unless the motion is fast there"
    return {
        "name": row["clip"],
        "sequence": row["sequence"],
        "split": row["split"],
        "frames": f"{row['first_frame']} to {row['first_frame'] + row['num_frames'] - 1}",
        "score": row["score"],
        "problems": [{"kind": kind, "text": f"{kind}: {text}"} for kind, text in problems.items()],
    }


def clips_to_exclude(ranked: pd.DataFrame) -> list[str]:
    """Returns the training clips with a score above 1, unless these are more than half of them.

    Leaving out difficult test clips would flatter the scores.
    """
    training = ranked[ranked["split"] == "train"]
    above = training["score"] > 1
    return sorted(training[above]["clip"]) if above.mean() <= 0.5 else []


def _save_pictures(
    flaw: Flaw, ranked: pd.DataFrame, folders: dict[str, Path], media: Path, p: params.QualityPage
) -> list[dict[str, Any]]:
    """Saves pictures of the worst frames of the worst clips. Returns the values that the page shows beside them."""
    key, limit = flaw.key, p.limits.model_dump()[flaw.key]
    captions = []
    worst_first = ranked[ranked[key] > 0].sort_values([key, "clip"], ascending=[False, True])  # type: ignore[call-overload]
    for row in worst_first.head(p.clips).to_dict("records"):
        clip, frame = row["clip"], int(row[f"{key}_frame"])
        files = {modality: arrays.reading(folder / clip / f"{modality}.zip") for modality, folder in folders.items()}
        pictures = flaw.draw(files, frame)
        height, width = files["frames"]["rgb"].shape[1:3]
        size = (p.picture_width, max(1, round(height * p.picture_width / width)))
        smaller = [cv2.resize(picture, size, interpolation=cv2.INTER_AREA) for picture in pictures.values()]
        visualize.save(media / f"{clip}.{key}.png", visualize.side_by_side(smaller))
        caption = {"clip": clip, "value": flaw.number(row[key]), "over": limit is not None and row[key] > limit}
        captions.append({**caption, "frame": frame, "what": row[f"{key}_what"], "shown": ", ".join(pictures)})
    return captions


def _mark_in_red(rgb: UInt8[np.ndarray, "h w 3"], where: Bool[np.ndarray, "h w"]) -> UInt8[np.ndarray, "h w 3"]:
    """Marks pixels in red on a grey picture."""
    grey = np.repeat(rgb.mean(axis=2, keepdims=True) * 0.7 + 60, 3, axis=2).astype(np.uint8)
    return np.where(where[..., None], np.array(RED, np.uint8), grey)
