"""Finds the maps of any video, with the stages and back-ends that made those of the training."""

import importlib
from collections.abc import Iterable, Iterator, Sequence, Sized
from itertools import chain
from pathlib import Path

from pipeline import params
from pipeline.clips import scene_cuts, transitions, trimming
from pipeline.clips.fit import fit_picture
from pipeline.conditions.maps import MapKind, Maps
from pipeline.conditions.preprocessing import CHANGED, Preprocessing
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.extraction import backends
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.io.video.writing import checked_frames
from pipeline.progress import notice, track


def write_clip(
    frames: Iterable[Picture],
    kind: MapKind,
    preprocessing: Preprocessing,
    out: Path,
    face: int | None = None,
    full_size: Sequence[int] | None = None,
) -> None:
    """Crops and scales all frames for the model, and writes them to frames.zip in the folder `out`.

    `face`: see `Model.translate`. `full_size`: see `clips.full_size`.
    """
    cuts: tuple[int, ...] | None = None
    if preprocessing.face_crop:
        from pipeline.trained.face_crops import crop_to_face  # slow to import

        frames = rereadable(frames, out)
        cropped, cuts = crop_to_face(frames, preprocessing.face_crop, face)
    else:
        frames = rereadable(frames, out) if kind.shows_person or preprocessing.cut_bars else frames
        if kind.shows_person:
            cuts = scene_cuts.find_cuts(checked_frames(track(frames, "finding cuts", None)), scene_cuts.USUAL_THRESHOLD)
        cropped = _cut_bars(frames) if preprocessing.cut_bars else checked_frames(frames)
    remaining = track(cropped, "reading the video", len(frames) if isinstance(frames, Sized) else None)
    first = next(remaining)
    aspect_ratio = (
        preprocessing.width / preprocessing.height if preprocessing.face_crop else first.shape[1] / first.shape[0]
    )
    sizes = {condition.frame_size(aspect_ratio, preprocessing) for condition in kind}
    size = sizes.pop() if len(sizes) == 1 and not full_size else (preprocessing.width, preprocessing.height)
    write_frames((fit_picture(rgb, *size, full_size) for rgb in chain([first], remaining)), out, cuts)


def write_frames(frames: Iterable[Picture], out: Path, cuts: tuple[int, ...] | None = None) -> None:
    """Writes frames.zip with the attribute `cuts`. They are found in the frames, unless they are given."""
    if cuts is not None:
        return arrays.write(out / "frames.zip", {"cuts": cuts}, rgb=frames)
    attributes: dict[str, tuple[int, ...]] = {}
    with arrays.writing(out / "frames.zip", attributes) as writer:

        def save(rgb: Picture) -> Picture:
            writer.append("rgb", rgb)
            return rgb

        attributes["cuts"] = transitions.find_hard_cuts(map(save, frames), scene_cuts.USUAL_THRESHOLD)


def read_cuts(folder: Path) -> list[int]:
    """Returns the cuts that `write_frames` has saved."""
    return list(arrays.reading(folder / "frames.zip").attributes["cuts"])


def _cut_bars(frames: Iterable[Picture]) -> Iterator[Picture]:
    """Reads the frames twice."""
    trim = trimming.find(checked_frames(track(frames, "finding bars", None)))
    if trim.picture != trim.whole:
        notice(
            "black bars are cut off, as in the training, "
            f"which leaves {trim.picture.width}x{trim.picture.height} pixels"
        )
    return trimming.crop_frames(checked_frames(frames), trim.picture)


def rereadable(frames: Iterable[Picture], folder: Path) -> Iterable[Picture]:
    """Returns frames that can be read several times. Those of an iterator are kept in a file in `folder`."""
    if not isinstance(frames, Iterator):
        return frames
    arrays.write(folder / "given.zip", {}, rgb=checked_frames(track(frames, "storing the frames", None)))
    return arrays.reading(folder / "given.zip")["rgb"]


def find_maps(clip: Path, preprocessing: Preprocessing, labeller: Path, device: str) -> Maps:
    """Runs the stages on the frames in the folder `clip`, and writes all maps there.

    `labeller`: the file of the segmentation model.
    """
    for stage in preprocessing.stages:
        section = preprocessing.section(stage)
        run = importlib.import_module(f"pipeline.extraction.{params.section_name(type(section))}").run_clip
        other_inputs: dict[type, dict[str, object]] = {
            params.Segmentation: {"segmentation_model": labeller.parent},
            params.Instances: {"segmentation": clip, "optical_flow": clip},
            params.ExtraMap: {"name": stage},
        }
        what = "face landmarks" if str(section.backend).startswith("face_") else stage.replace("_", " ")
        context = StageContext(clip, device=device, bar=f"finding {what}")
        run(clips=clip, **other_inputs.get(type(section), {}), p=section, context=context)
    return Maps.in_folder(clip, preprocessing.extra_maps)


def require_finders(preprocessing: Preprocessing, labeller: Path, name: str) -> None:
    """Raises InputError if something is missing that `find_maps` needs. `name` is that of the model."""
    if stage := next((stage for stage, values in preprocessing.stages.items() if values["backend"] == CHANGED), None):
        raise InputError(
            f"your backend for {stage} has changed since {name} was trained: undo the change, or retrain the model"
        )
    if stages := " and ".join(preprocessing.unavailable):
        raise InputError(
            f"{name} needs a backend of its own project for {stages}, but a model's folder never runs code: "
            "give it maps with --maps, or use the name of its dataset in that project"
        )
    if given := [stage for stage in preprocessing.extra_maps if preprocessing.stages[stage]["backend"] == "given"]:
        raise InputError(
            f"{name} has learned from given {given[0]} maps, which it cannot extract from a video: use --maps"
        )
    needs_labeller = "segmentation" in preprocessing.stages and backends.uses_segmentation_model(
        preprocessing.section("segmentation")
    )
    if needs_labeller and not labeller.is_file():
        raise InputError(
            f"{name} has no segmentation model to label a video ({labeller} is missing): give it label maps with --maps"
        )
    for section in map(preprocessing.section, preprocessing.stages):
        if missing := backends.missing_libraries(section):
            raise InputError(f"{name} needs a library to extract its maps: {missing[0]}")
        backends.check_options(section)
