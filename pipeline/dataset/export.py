"""`vid2vid export-dataset`: writes the frames and maps of a finished data set as ordinary files, for other trainers.

docs/guide/export.md shows both layouts. It needs neither the raw files nor the store.
"""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from fractions import Fraction
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
from PIL import Image
from ruamel.yaml import YAML

from pipeline import params, paths, visualize
from pipeline.clips.sources import paired
from pipeline.conditions.maps import Maps
from pipeline.errors import InputError
from pipeline.io import arrays, manifest, outputs, palettes
from pipeline.io.annotations import keypoint_files
from pipeline.io.video import lossless
from pipeline.io.video.writing import writing_video
from pipeline.params.file import load
from pipeline.params.tasks import require_ability
from pipeline.progress import track

TABLE, PALETTE = "metadata.csv", "palette.yaml"
COLUMNS = ["clip", "split", "sequence", "first_frame", "num_frames", "frames_per_second", "width", "height"]

MAPS = ("segmentation", "instances", "edges", "pose")
"""The stages whose maps are exported."""

CRF = 10
"""The quality of the videos of frames. Their loss cannot be seen."""

FILES: dict[str, tuple[str, str, Callable[[Path, np.ndarray], None]]] = {
    "label": ("A", ".png", visualize.save),
    "instance": ("inst", ".png", lambda path, instance: Image.fromarray(instance).save(path)),
    "edge": ("edges", ".png", lambda path, edge: visualize.save(path, edge[..., 0])),
    "landmarks": ("keypoints", ".txt", keypoint_files.write_landmarks),
    "keypoints": ("openpose", ".json", keypoint_files.write_openpose),
    "iuv": ("densepose", ".png", lambda path, iuv: visualize.save(path, iuv[..., ::-1])),  # the part is blue, as DensePose saves it
}
"""Array of a map -> its folder after `train_` or `test_`, the extension of its files, and the function that writes one."""

SHORT_CLIP = 10
"""The default training needs clips of this many frames."""


@outputs.cleaning_up()
def run(dataset: str, folder: Path, videos: bool = False) -> None:
    all_params = load(paths.PARAMS)
    all_params.require(dataset)
    entry = all_params.entry(dataset)
    require_ability(entry.task, "export_maps", dataset)
    outputs.require_new_folder("FOLDER", folder)
    rows = _finished_clips(dataset)
    maps = Maps.of_clip(dataset, rows[0]["clip"])
    with outputs.replacing(folder) as out:
        out.mkdir()
        threads = ThreadPoolExecutor(all_params.machine.workers)
        try:
            written = threads.map(partial(_write_videos if videos else _write_images, dataset, out), rows)
            files = list(track(written, "writing clips", len(rows)))
        finally:
            threads.shutdown(cancel_futures=True)
        table = [{name: row[name] for name in COLUMNS} | own for row, own in zip(rows, files, strict=True)]
        manifest.write_table(out / TABLE, table, list(table[0]))
        if maps.kind.palette:
            palettes.save(maps.kind.palette, out / PALETTE)
        if not videos:
            YAML().dump(_settings(entry, rows, maps), out / paired.SETTINGS)
        outputs.require_new_folder("FOLDER", folder)  # it may have been made since
    kinds = ", ".join(files[0])
    print(f"{folder} has {len(rows)} clips with {sum(row['num_frames'] for row in rows)} frames: {kinds}. {folder / TABLE} lists them.")
    print("Optical flow is not exported." + ("" if videos else f" To read it back: vid2vid new {folder} --like paired --name NAME"))


def _finished_clips(dataset: str) -> list[dict[str, Any]]:
    """Returns the rows of the clips that the stage `dataset` has kept. Raises InputError if a map is missing or out of date."""
    advice = f"run `vid2vid run {dataset} --stage dataset`, or in a clone `dvc pull --with-deps dataset@{dataset}`"
    tables = [paths.stage(dataset, "dataset") / f"{split}.parquet" for split in ("train", "test")]
    if not all(table.is_file() for table in tables):
        raise InputError(f"the data set {dataset} is not finished: {advice}")
    if missing := [stage for stage in ("clips", *MAPS) if not paths.manifest(paths.stage(dataset, stage)).is_file()]:
        raise InputError(f"{paths.stage(dataset, missing[0])} is missing: {advice}")
    used = [stage for stage in MAPS if manifest.read(paths.stage(dataset, stage))]
    clips = {row["clip"]: row for row in manifest.clips(paths.stage(dataset, "clips"))}
    kept = [clip for table in tables for clip in pd.read_parquet(table)["clip"]]
    for clip in kept:
        files = Maps.of_clip(dataset, clip).files()
        made_from = {file.attributes["inputs"]["clips"] for file in files.values()}
        if clip not in clips or files.keys() != {*used} or made_from != {clips[clip]["key"]}:
            raise InputError(f"the maps of {clip} are incomplete or out of date: {advice}")
    return [clips[clip] for clip in kept]


def _arrays(maps: Maps) -> dict[str, arrays.ArrayView]:
    return {name: file[name] for file in maps.files().values() for name in file.names() if name in FILES}


def _has_only_people(maps: Maps) -> bool:
    """NVIDIA's layout has the frames of faces and poses in `img`, and those of labels in `B`."""
    names = _arrays(maps).keys()
    return "label" not in names and not names.isdisjoint({"landmarks", "keypoints", "iuv"})


def _frames(dataset: str, clip: str) -> arrays.ArrayView:
    return arrays.reading(paths.stage(dataset, "clips") / clip / "frames.zip")["rgb"]


def _write_images(dataset: str, out: Path, row: dict[str, Any]) -> dict[str, str]:
    """Writes a file for each frame and kind of map. Returns the folders, relative to `out`."""
    maps, folders = Maps.of_clip(dataset, row["clip"]), {}
    forms = {"frames": ("img" if _has_only_people(maps) else "B", ".png", visualize.save), **FILES}
    for name, values in {"frames": _frames(dataset, row["clip"]), **_arrays(maps)}.items():
        part, ending, write = forms[name]
        folders[name] = f"{row['split']}_{part}/{row['clip']}"
        (out / folders[name]).mkdir(parents=True)
        for t, value in enumerate(values):
            write(out / folders[name] / f"{t:06d}{ending}", value)
    return folders


def _write_videos(dataset: str, out: Path, row: dict[str, Any]) -> dict[str, str]:
    """Writes a video of the frames, and one of each kind of map. Returns the files, relative to `out`."""
    maps, rate = Maps.of_clip(dataset, row["clip"]), Fraction(row["frames_per_second"])
    files = {}

    def path(name: str, ending: str) -> Path:
        files[name] = f"{name}/{row['clip']}{ending}"
        (out / name).mkdir(exist_ok=True)
        return out / files[name]

    with writing_video(path("video", ".mp4"), frames_per_second=rate, crf=CRF, generated=False) as append:
        for rgb in _frames(dataset, row["clip"]):
            append(rgb)
    for stage, folder in maps.folders.items():
        if stage != "instances":  # they have no picture
            lossless.write(path(stage, ".mp4"), map(Maps(**{stage: folder}).picture, range(row["num_frames"])), rate)
    for name, values in _arrays(maps).items():
        if name in ("label", "instance"):  # several classes can have one colour
            lossless.write(path(f"{name}_ids", ".mkv"), values, rate)
    return files


def _settings(entry: params.Entry, rows: list[dict[str, Any]], maps: Maps) -> dict[str, dict[str, Any]]:
    """Returns what the entry `paired` of the catalog must change to read the images back. Edges are found again in the frames."""
    first, files, palette = rows[0], maps.files(), maps.kind.palette
    stored = {stage: file.attributes["parameters"]["p"] for stage, file in files.items()}  # params.yaml may have changed since
    settings: dict[str, dict[str, Any]] = {
        "source": {
            "palette": palette and (palette.name if palettes.is_built_in(palette) else PALETTE),
            "frames_per_second": float(Fraction(first["frames_per_second"])),
            **({"no_instance": 0, "instances_linked": True} if "instances" in files else {}),
        },
        "clips": {"width": first["width"], "height": first["height"], "crop": None, "frames": first["num_frames"], "stride": None},
        **{stage: {"backend": "given" if stage in files else None} for stage in ("segmentation", "instances")},
        **{stage: stored[stage] for stage in ("edges", "pose") if stage in files},
    }
    if _has_only_people(maps) and "landmarks" in _arrays(maps):  # they are smoothed already
        settings["edges"] |= {"backend": "face_sketch_given", "options": {}, "smooth": 0.0}
    if _has_only_people(maps) and "pose" in files:
        settings["pose"] |= {"backend": "given", "options": {}}
    if first["num_frames"] < SHORT_CLIP:
        settings["train"] = {"window_frames": min(entry.train.window_frames, 4), "video_discriminator": {"strides": []}}
    return settings
