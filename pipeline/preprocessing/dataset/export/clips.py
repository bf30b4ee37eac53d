"""The clips of an export, and the files that several layouts share."""

import os
import shutil
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import applications, params, paths
from pipeline.errors import InputError, format_names
from pipeline.io import arrays, captions
from pipeline.io.video import lossless
from pipeline.io.video.stored import encoding_frames
from pipeline.io.video.writing import notice_odd_size
from pipeline.maps.conditions.condition import FileFormat
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.maps import Maps
from pipeline.preprocessing.dataset.export import dwpose
from pipeline.preprocessing.dataset.finished import SPLITS, FinishedDataset
from pipeline.runtime.progress import track
from pipeline.vision import visualize

CRF = 10
"""The quality of the videos of frames. Their loss cannot be seen."""


FRAMES = FileFormat("B", ".png", visualize.save)


@dataclass(frozen=True)
class ExportClip:
    """A clip with its maps. It reads them, and writes them as images or videos."""

    row: dict[Any, Any]
    """Its row in the table of its split."""
    times: range
    """The frames that are exported."""
    folder: Path
    """In the output of the stage `clips`."""
    maps: Maps
    skeleton: str = "openpose"
    """How videos draw poses: openpose or dwpose."""
    for_diffusion: bool = False

    @property
    def name(self) -> str:
        return self.row["clip"]

    @property
    def rate(self) -> Fraction:
        return Fraction(self.row["frames_per_second"])

    @property
    def usual_skeleton(self) -> str:
        pose = self.maps.files().get("pose")
        return stored_settings(pose).get("skeleton", "openpose") if pose and "keypoints" in pose else "openpose"

    @cached_property
    def formats(self) -> dict[str, FileFormat]:
        return {"rgb": FRAMES} | {
            name: file_format for kind in self.maps.kind for name, file_format in kind.file_formats().items()
        }

    @property
    def controls(self) -> list[str]:
        """The maps that have a picture."""
        return [kind.stage for kind in self.maps.kind if kind.title]

    @property
    def extra_maps(self) -> dict[str, ExtraMapCondition]:
        """By their names, with the range of their control videos."""
        kinds = {kind.name: kind for kind in self.maps.kind if isinstance(kind, ExtraMapCondition)}
        if not self.for_diffusion:
            return kinds
        return {name: kind.stretched(self.maps.folders[name] / f"{name}.zip") for name, kind in kinds.items()}

    def views(self) -> dict[str, arrays.ArrayView]:
        files = [arrays.reading(self.folder / "frames.zip"), *self.maps.files().values()]
        return {name: file[name] for file in files for name in file.names() if name in self.formats}

    def read(self, name: str) -> Iterator[np.ndarray]:
        view = self.views()[name]
        return (view[t] for t in self.times)

    def write_files(self, out: Path, name: str, values: Iterable[np.ndarray] | None = None, suffix: str = "") -> str:
        """Writes a file for each frame of an array, or of `values` in its place, into SPLIT_SUFFIX/CLIP/.

        Returns their folder, relative to `out`.
        """
        usual_suffix, ending, write = self.formats[name]
        folder = f"{self.row['split']}_{suffix or usual_suffix}/{self.name}"
        (out / folder).mkdir(parents=True)
        for t, value in enumerate(self.read(name) if values is None else values):
            write(out / folder / f"{t:06d}{ending}", value)
        return folder

    def write_videos(self, out: Path, frames: Iterable[np.ndarray]) -> dict[str, str]:
        """Writes a video of the frames, and one of the picture of each map. Returns the files, relative to `out`."""
        files = {name: f"{name}/{self.name}.mp4" for name in ("video", *self.controls)}
        for name in files:
            (out / name).mkdir(parents=True, exist_ok=True)
        self._write_frames(out / files["video"], frames)
        for stage in self.controls:
            lossless.write(out / files[stage], self.pictures(stage), self.rate)
        return files

    def _write_frames(self, path: Path, frames: Iterable[np.ndarray]) -> None:
        """Copies the stored video, if all of its frames are exported and it suits any reader."""
        stored = arrays.reading(self.folder / "frames.zip").video
        is_padded = self.row["height"] % 2 or self.row["width"] % 2
        if stored and len(self.times) == stored.shape[0] and stored.is_portable() and not is_padded:
            stored.require_whole()
            shutil.copyfile(stored.path, path)
            return
        with encoding_frames(path, self.rate, CRF) as append:
            for rgb in frames:
                notice_odd_size(path, rgb.shape)
                append(rgb)

    def pictures(self, stage: str) -> Iterator[np.ndarray]:
        if stage == "pose" and self.skeleton == "dwpose":
            return (dwpose.draw(people, self.row["height"], self.row["width"]) for people in self.read("keypoints"))
        if kind := self.extra_maps.get(stage):
            file = self.maps.files()[stage]
            return (kind.draw(kind.read(file, [t])[0])[0] for t in self.times)
        return map(Maps(**{stage: self.maps.folders[stage]}).picture, self.times)

    def with_background(self, margin: int = 0) -> Iterator[np.ndarray]:
        """Yields the frames, wider by `margin` pixels on both sides. A cut-out person gets their background back."""
        own = applications.load_hook("person", "export") if (self.folder / paths.SCENE).is_file() else None
        if own:
            return own(self.folder, self.times, margin)
        return (np.pad(rgb, ((0, 0), (margin, margin), (0, 0))) for rgb in self.read("rgb"))


def stored_settings(file: arrays.ArrayFile) -> dict[str, Any]:
    """Returns the section of params.yaml that the file was made with. An earlier release left out its defaults."""
    return file.attributes.get("parameters", {}).get("p", {})


def clips_to_export(finished: FinishedDataset, *, whole: bool) -> list[ExportClip]:
    """Returns the clips of both splits. Raises InputError if a map is missing or out of date.

    `whole`: also take the frames that show no face or person.
    """
    rows = [row for split in SPLITS for row in finished.clips(split).to_dict("records")]
    clips = []
    for row in rows:
        name = row["clip"]
        for stage in finished.maps:
            finished.file(stage, name)  # only checks it
        if whole:
            row |= {"start": 0, "num_frames": finished.stored_clips[name]["num_frames"]}
        maps = Maps(**finished.maps).for_clip(name)
        times = range(row["start"], row["start"] + row["num_frames"])
        clips.append(ExportClip(row, times, finished.folder / "clips" / name, maps))
    return clips


@dataclass(frozen=True)
class Export:
    """What a layout gets: the clips, and where to write them."""

    dataset: str
    clips: list[ExportClip]
    out: Path
    """The folder to write to."""
    folder: Path
    """Its name when it is complete."""
    workers: int | None

    def map_clips[T](self, write: Callable[[ExportClip], T]) -> list[T]:
        """Calls `write` for each clip, in several threads, and returns the results."""
        threads = ThreadPoolExecutor(self.workers or os.cpu_count())
        try:
            return list(track(threads.map(write, self.clips), "writing clips", len(self.clips)))
        finally:
            threads.shutdown(cancel_futures=True)

    def control(self, chosen: str | None, preferred: Sequence[str]) -> str:
        """Returns the stage whose maps the trainer gets as its input."""
        controls = self.clips[0].controls
        there = list(dict.fromkeys(name for name in (*preferred, *controls) if name in controls))
        if chosen and chosen not in there:
            setting = f"{chosen}.backend" if chosen in params.MAPS else f"extra_maps.{chosen}"
            raise InputError(f"{self.dataset} has no {chosen}: set {setting}, or choose {' or '.join(there)}")
        return chosen or there[0]

    def caption_notes(self) -> Iterator[str]:
        """Yields a line each on the captions that a model has written, and on those that are missing."""
        if models := [clip.row["caption_model"] for clip in self.clips if clip.row["caption_model"]]:
            yield (
                f"{len(models)} of {len(self.clips)} captions are by {models[0].partition('@')[0]}, "
                "which may make things up. The column caption_model says which."
            )
        if without := sorted({clip.row["sequence"] for clip in self.clips if not clip.row["caption"]}):
            yield (
                f"There is no caption for {format_names(without)}: write VIDEO.txt beside each video, "
                f"or add rows to your table; or {captions.HOW_TO_ADD}. Then run the stage dataset again."
            )

    def summary(self) -> str:
        return f"{self.folder} has {len(self.clips)} clips with {sum(len(clip.times) for clip in self.clips)} frames"
