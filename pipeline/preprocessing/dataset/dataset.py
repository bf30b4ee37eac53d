"""The stage `dataset`: checks that the files of the clips fit together, and lists the clips and their classes.

If a face or person is missing in some frames of a clip, the longest stretch without a gap is used.
Clips whose longest stretch is too short are left out.
"""

from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.errors import InputError, NoUsableClips
from pipeline.io import arrays, manifest, outputs, palettes, tables
from pipeline.io.palettes import Palette
from pipeline.maps.conditions import reference
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.maps import Maps

POINTS = ("keypoints", "landmarks", "irises")
"""Arrays that have no height and width."""


def run_split(
    split: str, clips: Path, maps: Maps, optical_flow: Path | None, p: params.Dataset, context: StageContext
) -> None:
    """Writes the tables of one split.

    `SPLIT.parquet` has the clips to use, and `SPLIT_classes.csv` the share of each class. A third lists the clips that
    are left out. With `p.map_motion`, `map_motion/CLIP.zip` has the motion of each clip's maps.
    """
    if not manifest.clips(clips, split):
        other = "train" if split == "test" else "test"
        only_columns = pd.DataFrame(included_clips(clips, other, [])).assign(start=0).head(0)
        only_columns.to_parquet(context.out / f"{split}.parquet", index=False)
        return
    rows, left_out = _select_frames(included_clips(clips, split, p.exclude), maps, p.min_frames)
    if left_out:
        manifest.write_table(paths.clips_left_out(context.out), left_out, list(left_out[0]))
    if not rows:
        raise NoUsableClips(
            f"dataset: all {split} clips are left out; the first is {left_out[0]['clip']}: {left_out[0]['reason']}"
        )
    kind = maps.for_clip(rows[0]["clip"]).kind
    for row in rows:
        clip = row["clip"]
        motion = {"optical_flow": arrays.reading(optical_flow / clip / "optical_flow.zip")} if optical_flow else {}
        files = {**motion, **maps.for_clip(clip).files()}
        _check_shapes(clip, arrays.reading(clips / clip / "frames.zip")["rgb"].shape[:3], files)
        if (own_kind := maps.for_clip(clip).kind) != kind:
            raise InputError(f"{clip}: the maps are {own_kind}, but those of {rows[0]['clip']} are {kind}")
    if split == "train":
        _require_varying_maps(rows, maps)
    if p.map_motion:
        _store_map_motion(rows, maps, context)
    pd.DataFrame(rows).to_parquet(context.out / f"{split}.parquet", index=False)
    if kind.palette:
        pixels = _count_labels(rows, maps, kind.palette, context)
        names = {**kind.palette.names(), palettes.VOID: "void"}
        classes = list(map(tables.escape_formula, names.values()))
        shares = pd.DataFrame({"id": list(names), "class": classes, "share": pixels[list(names)] / pixels.sum()})
        shares.to_csv(context.out / f"{split}_classes.csv", index=False, float_format="%.6f", lineterminator="\n")


def _require_varying_maps(rows: list[dict[str, Any]], maps: Maps) -> None:
    """Raises InputError if all pixels of all frames have the same maps. Most datasets pass with their first frame."""
    if not maps.folders:
        return
    first: dict[str, np.ndarray] = {}
    for row in rows:
        for frame in maps.for_clip(row["clip"]).read_each_frame(range(row["start"], row["start"] + row["num_frames"])):
            first = first or {name: values[0, 0] for name, values in frame.items()}
            if any((values != first[name]).any() for name, values in frame.items()):
                return
    kind = maps.for_clip(rows[0]["clip"]).kind
    remedy = "check the footage, and the settings that extract or read these maps"
    if kind.has(EdgeCondition):
        remedy = "if the footage is dim, lower the thresholds of canny, as in edges.options: {low: 10, high: 30}"
    raise InputError(f"dataset: the maps ({kind}) are blank in all training clips, so nothing can be learned: {remedy}")


def _store_map_motion(rows: list[dict[str, Any]], maps: Maps, context: StageContext) -> None:
    calls = {row["clip"]: partial(reference.write_motion, maps.for_clip(row["clip"])) for row in rows}
    files = [paths.map_motion(context.out, clip) for clip in calls]
    files[0].parent.mkdir(exist_ok=True)
    if context.clip_files:
        for cached, file in zip(context.clip_files("motion of the maps", calls, _pixels(rows)), files, strict=True):
            outputs.link_or_copy(cached, file)
    else:
        for write, file in zip(calls.values(), files, strict=True):
            write(file)


def included_clips(clips: Path, split: str, exclude: list[str]) -> list[dict[str, Any]]:
    """Returns the rows of the clips in manifest.csv, without their keys in the store."""
    unknown = sorted(set(exclude) - {row["clip"] for row in manifest.read_unfiltered(clips)})
    if unknown:
        raise InputError(f"dataset.exclude: there is no clip {unknown[0]}")
    rows = [row for row in manifest.clips(clips, split) if row["clip"] not in exclude]
    if not rows:
        raise InputError(
            f"dataset: there are no {split} clips; check the source's test_... settings and dataset.exclude"
        )
    columns = [name for name in rows[0] if name not in ("key", "item_key")]
    return [{name: float(row[name]) if name in params.STATISTICS else row[name] for name in columns} for row in rows]


def _select_frames(
    clips: list[dict[str, Any]], maps: Maps, min_frames: int
) -> tuple[list[dict[str, Any]], list[dict[str, Any]]]:
    """Returns the clips with their usable part (`start`, `num_frames`), and the clips that are left out.

    Clips without gaps may be shorter than `min_frames`.
    """
    rows, left_out = [], []
    for clip in clips:
        num_frames, usable = clip["num_frames"], maps.for_clip(clip["clip"]).usable_frames(clip["num_frames"])
        if len(usable) >= min(min_frames, num_frames):
            rows.append({**clip, "start": usable.start, "num_frames": len(usable)})
        else:
            reason = f"only {len(usable)} frames in a row show a face or person; dataset.min_frames is {min_frames}"
            left_out.append({"clip": clip["clip"], "split": clip["split"], "num_frames": num_frames, "reason": reason})
    return rows, left_out


def _check_shapes(clip: str, shape: tuple[int, ...], files: dict[str, arrays.ArrayFile]) -> None:
    """Raises InputError if a map has another size or length than the frames.

    `shape`: number, height and width of the frames.
    """
    for stage, file in files.items():
        for name in file.names():
            axes = 1 if name in POINTS or name.startswith("coarse_flow_") else 3
            map_shape = file[name].shape[:axes]
            if map_shape != shape[: len(map_shape)]:
                raise InputError(f"{clip}: {name} of {stage} has shape {map_shape}, but the frames have {shape}")


def _count_labels(rows: list[dict[str, Any]], maps: Maps, palette: Palette, context: StageContext) -> np.ndarray:
    """Returns the number of pixels of each label id. Raises InputError for ids that are not in the palette."""
    calls = {
        row["clip"]: partial(_count_in_clip, maps.for_clip(row["clip"]), row["start"], row["num_frames"])
        for row in rows
    }
    by_clip = np.array(context.for_clips("counting labels", calls, _pixels(rows)))
    for clip, pixels in zip(calls, by_clip, strict=True):
        if unknown := sorted(set(np.flatnonzero(pixels).tolist()) - set(palette.names()) - {palettes.VOID}):
            raise InputError(f"{clip}: label id {unknown[0]} is not in palette {palette.name}")
    return by_clip.sum(axis=0)


def _count_in_clip(maps: Maps, start: int, num_frames: int) -> list[int]:
    label = maps.files()["segmentation"]["label"]
    return np.sum([np.bincount(label[start + t].ravel(), minlength=256) for t in range(num_frames)], axis=0).tolist()


def _pixels(rows: list[dict[str, Any]]) -> int:
    return sum(row["num_frames"] * row["width"] * row["height"] for row in rows)
