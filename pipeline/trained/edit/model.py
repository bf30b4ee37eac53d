"""The model of an edit. It uses its keys where it recognizes their frames, and the network alone in any other video."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sized
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params
from pipeline.clips import scene_cuts
from pipeline.clips.edit_parts import StoredPart
from pipeline.editing.keys import Key, from_arrays
from pipeline.editing.layers import Layer, Shot, render
from pipeline.editing.look import Look
from pipeline.editing.recognition import KeySearch
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.io.recording import Recording
from pipeline.io.video.writing import checked_frames
from pipeline.progress import notice, track
from pipeline.trained.folder import PREPROCESSING_FILE
from pipeline.trained.model import GivenMaps, Model, Options, StoredClip
from pipeline.trained.video_maps import rereadable


class EditModel(Model):
    def write_clip(self, clip: StoredClip, out: Path, p: params.Synthesize, made_by: dict[str, Any]) -> None:
        """Writes `frames.zip` at the size of the footage. Its attribute `coverage` says for each frame how well the keys cover it."""
        part, coverage = StoredPart(clip.folder), list[float]()
        layers = [] if part.attributes["stays"] else self._layers(part.keys(), part.attributes["side"])
        with arrays.writing(out / "frames.zip", {**made_by, "coverage": coverage}) as writer:
            for drawn in render(layers, part.shot(clip.root), part.frames):
                writer.append("rgb", drawn.rgb)
                coverage.append(round(min(drawn.coverage.values(), default=0.0), 3))

    def generate(self, maps: GivenMaps, *, seed: int = 0) -> Iterator[Picture]:
        """The maps of an edit are the frames themselves."""
        return self.translate(one["picture"] for one in self._checked(maps))

    def _translate(self, frames: Iterable[Picture], options: Options) -> Iterator[Picture]:
        """Yields each frame edited, at its own size."""
        settings = self.folder.preprocessing(self.kind)
        if not settings:
            raise InputError(f"{self.name} is not complete ({PREPROCESSING_FILE} is missing): export it again with `vid2vid export`")
        keys, side = from_arrays(self.folder.training_statistics(self.kind)), max(settings.width, settings.height)
        with arrays.temporary_folder() as temporary:
            frames = rereadable(frames, temporary)
            search, read = KeySearch(keys), _reader(frames)
            looked_at = track(frames, "finding keys and cuts", len(frames) if isinstance(frames, Sized) else None)
            cuts = scene_cuts.shots(
                search.looking_at(checked_frames(looked_at)), settings.scene_threshold or np.inf, ignore_flashes=settings.ignore_flashes
            )
            found = search.found()
            if found:
                notice(f"{len(found)} of the {len(keys)} keys are used, at frames {', '.join(map(str, found))}")
            else:
                notice("the video has none of the frames of the keys, so the network alone applies the look")
            for span in scene_cuts.between(cuts, search.num_frames):
                shot = Shot(span, read, progress="shot")
                own_keys = {t: key.on(shot.frame(t)) for t, key in found.items() if t in span}
                if found and not own_keys:
                    notice(f"frames {span.start} to {span.stop - 1} stay as they are, because their shot has no key")
                    yield from read(span)
                else:
                    yield from (drawn.rgb for drawn in render(self._layers(own_keys, side), shot))

    def _layers(self, keys: Mapping[int, Key], side: int) -> list[Layer]:
        """`side`: the longer side of the frames of the training."""
        from pipeline.editing.look_network import LookNetwork  # imports torch

        return [Look(LookNetwork(self.generator.network, side), keys)]


def _reader(frames: Iterable[Picture]) -> Callable[[range], Iterable[Picture]]:
    if isinstance(frames, Recording):
        return frames.read
    if hasattr(frames, "__getitem__"):
        return lambda span: (np.asarray(frames[t]) for t in span)
    return lambda span: map(np.asarray, islice(frames, span.start, span.stop))
