"""A trained model that turns videos or maps into frames: what `vid2vid.load` returns."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import count
from pathlib import Path

import numpy as np

from pipeline.clips.figure.screen import Scene
from pipeline.clips.frame_gaps import format_frames
from pipeline.conditions.condition import Picture
from pipeline.conditions.maps import Maps
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.recording import read_video
from pipeline.progress import notice, track
from pipeline.trained import video_maps
from pipeline.trained.folder import FINDING, ModelFolder
from pipeline.trained.generate import FrameMaps, generate, read_one_by_one, require_large_enough, require_suitable, with_looks
from pipeline.trained.generator import TrainedGenerator

GivenMaps = Iterable[Mapping[str, np.ndarray] | np.ndarray] | Mapping[str, Iterable[np.ndarray]]


@dataclass(frozen=True)
class Options:
    """See `Model.translate`."""

    seed: int
    face: int | None
    whole_frame: bool


class Model:
    has_whole_frame = False
    is_edit = False
    takes_only_video = ""
    """If the model cannot begin with given frames or read stored maps, the reason."""

    def __init__(self, folder: ModelFolder, generator: TrainedGenerator, device: str) -> None:
        self.folder, self.generator, self.device = folder, generator, device
        self.name, self.kind = folder.name, generator.kind

    def __repr__(self) -> str:
        return f"<model {self.name}: {self.kind} to video>"

    def translate(
        self, frames: Iterable[Picture] | str | Path, *, seed: int = 0, face: int | None = None, whole_frame: bool = False
    ) -> Iterator[Picture]:
        """Yields a generated frame for each RGB frame of a video. First finds the maps of all frames, in a temporary folder.

        `seed` changes how things look, if the model was trained with `train.appearance`. `face`: which of several faces to follow, counted
        from 1 on the left; None = the largest. `whole_frame`: put the face of a portrait into the whole picture of its footage.
        """
        return self._translate(read_video(frames) if isinstance(frames, str | Path) else frames, self.options(seed, face, whole_frame))

    def options(self, seed: int, face: int | None, whole_frame: bool) -> Options:
        """Raises InputError for those that this model does not have."""
        if whole_frame and not self.has_whole_frame:
            raise InputError(f"--whole-frame is for portraits, but {self.name} was trained on {self.kind}")
        if face is not None and not ((finding := self.folder.finding(self.kind)) and finding.face_crop):
            raise InputError(f"--face is for models that follow a face, but {self.name} does not")
        return Options(seed, face, whole_frame)

    def _translate(self, frames: Iterable[Picture], options: Options) -> Iterator[Picture]:
        with arrays.temporary_folder() as temporary:
            maps = self.find_maps(frames, temporary, options.face)
            yield from self.frames_of(maps, "the video", seed=options.seed, scene=Scene.of(temporary))

    def generate(self, maps: GivenMaps, *, seed: int = 0) -> Iterator[Picture]:
        """Yields a frame for the maps of each frame: a dictionary such as {"label": ..., "edge": ...}, or the only map that is needed.

        `maps` may also be one dictionary with the maps of all frames.
        """
        checked: Iterable[FrameMaps] = self._checked(maps)
        if self.generator.mixtures:  # the looks are chosen for the whole video
            checked = list(checked)
        return generate(self.generator, with_looks(lambda: checked, self.generator, seed), self.device)

    def find_maps(self, frames: Iterable[Picture], out: Path, face: int | None = None) -> Maps:
        """Writes the maps of a video to the empty folder `out`. A face or person is fitted to the one in the training."""
        finding = self.folder.finding(self.kind)
        if not finding:
            raise InputError(
                f"{self.name} does not say how its {' and '.join(self.kind.names())} are found in a video ({FINDING} is missing): "
                "export it again in its project with `vid2vid export`, or give it maps with --maps or `generate`"
            )
        self.folder.require_same_classes(self.kind)
        video_maps.require_finders(finding, self.folder.labeller, self.name)
        usual = self.folder.usual(self.kind)
        video_maps.write_clip(frames, self.kind, finding, out, face)
        maps = video_maps.find_maps(out, finding, self.folder.labeller, self.device)
        if (only := self.kind.only) and len(maps.missing()) < len(maps):
            file, fitted = out / f"{only.stage}.zip", out / "fitted.zip"
            if how := only.fit(arrays.reading(file), finding, usual, fitted):
                fitted.replace(file)
                notice(how)
        return maps

    def frames_of(
        self, maps: Maps, name: str, *, seed: int = 0, first_frames: np.ndarray | None = None, scene: Scene | None = None
    ) -> Iterator[Picture]:
        """Returns a frame for each of the stored maps. `name` says in messages where they are from. `scene`: of a cut-out person."""
        require_suitable(maps, self.generator, name)
        self.report_missing(maps, name)
        stored = read_one_by_one(maps, range(len(maps)), self.generator, seed)
        made = generate(self.generator, stored, self.device, first_frames)
        return track(map(scene.whole, made, count()) if scene else made, "generating", len(maps))

    @staticmethod
    def report_missing(maps: Maps, name: str) -> None:
        if len(missing := maps.missing()) == len(maps):
            raise InputError(f"{name}: a face or person is missing in every frame")
        if missing:
            notice(f"{name}: no face or person was found in frames {format_frames(missing, most=10)}, so the last one is held")

    def _checked(self, video: GivenMaps) -> Iterator[FrameMaps]:
        """Converts the maps of users to the types that the stages store."""
        if isinstance(video, Mapping):
            keys = list(video)
            video = (dict(zip(keys, one, strict=True)) for one in zip(*video.values(), strict=True))
        names, blank = [one.name for one in self.kind], None
        for t, given in enumerate(video):
            maps = {name: np.asarray(one) for name, one in (given if isinstance(given, Mapping) else {names[0]: given}).items()}
            if sorted(maps) != sorted(names) or maps[names[0]].ndim < 2:
                raise InputError(f"{self.name} was trained on {self.kind}: each frame needs the images {', '.join(names)}, and no others")
            if blank is None:
                require_large_enough(maps[names[0]].shape, self.generator, "the maps")
                blank = self.kind.blank(*maps[names[0]].shape[:2])
            yield {name: _like(maps[name], blank[name], f"{name} of frame {t}") for name in names}


def _like(values: np.ndarray, blank: np.ndarray, what: str) -> np.ndarray:
    """A single channel needs no axis of its own."""
    most = np.iinfo(blank.dtype).max
    if blank.shape not in (values.shape, (*values.shape, 1)) or values.dtype.kind not in "iu" or values.min() < 0 or values.max() > most:
        raise InputError(f"{what} is {values.dtype} {values.shape}, but must have the shape {blank.shape} and integers from 0 to {most}")
    return values.astype(blank.dtype).reshape(blank.shape)
