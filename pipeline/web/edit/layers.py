"""The layers of one shot, as far as they have been followed. It asks for the jobs that they need, and never waits for one."""

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import mkdtemp
from typing import Any, ClassVar

import cv2
import numpy as np

from pipeline.clips.sources.edit import with_settings
from pipeline.editing.blending import Change
from pipeline.editing.decal import Arrays, Place
from pipeline.editing.edit import Edit
from pipeline.editing.grade import Grade
from pipeline.editing.keys import Key
from pipeline.editing.layers import ORDER, Drawn, Layer, Shot, Track
from pipeline.editing.look import Look
from pipeline.editing.paint import Paint
from pipeline.editing.paint_tracks import follow_outwards
from pipeline.editing.things.effects import Remove
from pipeline.editing.things.following.outlines import Outlines
from pipeline.editing.things.thing import Thing
from pipeline.editing.tracks import pixel_hash
from pipeline.io.images.pixels import Picture
from pipeline.io.recording import Recording
from pipeline.web.edit.files import Saved
from pipeline.web.edit.jobs import Job, Jobs, Priority
from pipeline.web.edit.so_far import FollowedSoFar, RoughBackground, padded

BEFORE_CUTS = 12
"""Until the cuts are known, layers are followed this many frames in each direction."""

Network = Callable[[Picture], Change]


@dataclass(frozen=True)
class Context:
    """What all shots share."""

    recording: Recording
    jobs: Jobs
    folder: Path
    """For temporary files."""
    trained_look: Callable[[Mapping[int, Key]], Network | None]
    """Returns the network that has been trained on these keys, if there is one."""
    trainings: int = 0
    """Counts the runs of the pipeline, each of which may have trained it."""


class ShotLayers:
    def __init__(self, shot: Shot, saved: Saved, keys: Mapping[int, Job], context: Context, earlier: "ShotLayers | None") -> None:
        """`keys`: the jobs that have read them. `earlier` is shown of the keys until they have been taken apart again."""
        self.shot, self._context, self._want = shot, context, context.jobs.want
        self._id = shot.content, shot.frames
        self.things = [self._thing(thing.within(shot.frames)) for thing in saved.things]
        own = {t: job for t, job in keys.items() if t in shot.frames}
        settings = saved.source.model_dump(include={"carry", "carry_at", "places"})
        self.keys = {t: with_settings(job.result[t], t, settings, context.recording) for t, job in own.items()}
        self._splitting = self._split(tuple((job.key, self.keys[t].carry) for t, job in own.items()))
        self.is_split = not own or bool(self._splitting and self._splitting.is_done)
        self._split_job: Job | None = self._splitting if self.is_split else earlier._split_job if earlier else None
        self.of_keys: Edit = self._split_job.result if self._split_job else Edit()

        with_strokes = dict(self.keys)
        for t in saved.strokes.keys() & shot.frames:
            key = self.keys.get(t) or with_settings(Key.unedited(shot.frame(t)), t, settings, context.recording)
            with_strokes[t] = replace(key, strokes=saved.strokes[t])
        self.edit = replace(self.of_keys, things=replace(self.of_keys.things, followed=self.things))
        self.edit = self.edit.with_strokes(dict(sorted(with_strokes.items())), shot)
        self.paint = {place.name: self._paint(place) for place in self.edit.places}
        self._of_things = self.edit.things.layers()
        self._remove = next((layer for layer in self._of_things if isinstance(layer, Remove)), None)
        self._background = self._find_background(self._remove) if self._remove else None
        self._look = self._draw_look()
        self._painted = {place.name: (pixel_hash(place.edited[place.mask > 0]), place.frames) for place in self.edit.places}
        self._version_of_keys = self._split_job and self._split_job.key, tuple(job.key for job in own.values()), self.is_split

    @property
    def needs_training(self) -> bool:
        return bool(self._look and self._look.is_done and self._look.result is None)

    def version(self, t: int) -> Hashable:
        """Returns what changes when the picture of this frame does, or None if it is as it was filmed."""
        things = tuple((thing.version, thing.is_known(t)) for thing in self.things)
        paint = tuple((job.key, self._painted[name], _state_at(job, t)) for name, job in self.paint.items())
        background = self._background and self._background.is_done and self._background.key
        look = self._look_file(t)
        return (things, paint, self._version_of_keys, background, look) if things or paint or self.keys else None

    def is_final(self, t: int) -> bool:
        is_followed = all(thing.is_known(t) for thing in self.things) and all(_state_at(job, t) for job in self.paint.values())
        has_background = not self._remove or bool(self._background and self._background.is_done)
        has_look = not self.edit.has_look or self.needs_training or self._look_file(t) is not None
        return is_followed and self.is_split and has_background and has_look

    def draw(self, frames: range, *, as_draft: bool = False) -> Iterator[Drawn]:
        """A draft has no strokes, or they would come back as paint of its key."""
        followed = {name: job.result for name, job in self.paint.items() if job.result}
        places = [place for place in self.edit.places if place.name in followed and not (as_draft and place.is_stroke)]
        layers: list[tuple[Layer, Track]] = [(layer, self._track_of_things()) for layer in self._of_things]
        layers.append((_Pictures(self._look_at), {}))
        if self.edit.tables:
            layers.append((Grade(self.edit.tables), {}))
        if places:
            layers.append((Paint(places), {place.name: padded(followed[place.name], self.shot.frames) for place in places}))
        return _drawn(layers, self.shot, frames)

    def _track_of_things(self) -> Track:
        if self._background and self._background.is_done:
            return self._background.result
        return {"background": RoughBackground(self._remove.things)} if self._remove else {}

    def _for(self, job: Job) -> Shot:
        """Returns a shot that has a checkpoint of the job before each frame."""
        return replace(self.shot, read=lambda frames: job.checking(self.shot.read(frames)))

    def _thing(self, thing: Thing) -> FollowedSoFar:
        def follow(job: Job) -> Outlines:
            outlines = job.result = Outlines(thing.masks, self._for(job), still=thing.settings.still)
            for done, _ in enumerate(job.checking(outlines.follow(), len(self.shot.frames))):
                if not self.shot.content and not thing.settings.still and done > 2 * BEFORE_CUTS * len(thing.masks):
                    break
            return outlines

        key = "thing", self._id, thing.settings.still, tuple((t, pixel_hash(mask)) for t, mask in thing.masks.items())
        return FollowedSoFar(thing, self.shot, self._want(key, f"Following {thing.name}", Priority.THING, follow) if thing.masks else None)

    def _paint(self, place: Place) -> Job:
        def follow(job: Job) -> tuple[range, Arrays]:
            for frames, track in follow_outwards(place, self._for(job)):
                job.result, job.progress = (frames, track), len(frames) / len(self.shot.frames)
                if not self.shot.content and len(frames) > BEFORE_CUTS:
                    break
            return frames, track

        return self._want(("paint", self._id, place.t, pixel_hash(place.mask)), "Following paint", Priority.PAINT, follow)

    def _after_things(self, key: Hashable, title: str, priority: Priority, work: Callable[[Job], Any]) -> Job | None:
        """Returns None until the cuts are known, and the things have been followed."""
        is_ready = self.shot.content and all(thing.is_done for thing in self.things)
        return self._want((self._id, key), title, priority, work) if is_ready else None

    def _split(self, keys: tuple[Hashable, ...]) -> Job | None:
        def split(job: Job) -> Edit:
            return Edit.of({t: replace(key, limits=()) for t, key in self.keys.items()}, self._for(job), things=self.things)

        key = "keys", keys, tuple(thing.version for thing in self.things)
        return self._after_things(key, "Looking at the keys", Priority.READING, split) if keys else None

    def _find_background(self, remove: Remove) -> Job | None:
        def find(job: Job) -> Track:
            return replace(remove, things=[thing.checking(job) for thing in self.things if thing in remove.things]).follow(self._for(job))

        masks = tuple(
            tuple(thing.job.key for thing in self.things if thing.job and thing in some) for some in (remove.things, remove.others)
        )
        key = "background", masks, tuple((t, *map(pixel_hash, plate)) for t, plate in remove.plates.items())
        return self._after_things(key, "Finding what is behind it", Priority.BACKGROUND, find) if self.is_split else None

    def _draw_look(self) -> Job | None:
        """The look cannot be drawn for a single frame, so all of its frames are kept in a folder."""

        def draw(job: Job) -> Path | None:
            if not (network := self._context.trained_look(self.edit.look_keys)):
                return None
            folder = Path(mkdtemp(dir=self._context.folder))
            job.result, frames = folder, self.shot.frames
            layers: list[tuple[Layer, Track]] = [(self._remove, self._track_of_things())] if self._remove else []
            drawn = _drawn([*layers, (Look(network, self.edit.look_keys), {})], self._for(job), frames)
            for t, frame in zip(frames, job.checking(drawn, len(frames)), strict=True):
                cv2.imwrite(str(folder / "next.jpg"), frame.rgb[..., ::-1])
                (folder / "next.jpg").rename(folder / f"{t}.jpg")
            return folder

        if not self.is_split or not self.edit.has_look or (self._remove and not (self._background and self._background.is_done)):
            return None
        keys = tuple((t, pixel_hash(key.edited)) for t, key in self.edit.look_keys.items())
        key = "look", keys, self._background and self._background.key, self._context.trainings
        return self._want((self._id, key), "Drawing the look", Priority.LOOK, draw)

    def _look_file(self, t: int) -> Path | None:
        file = self._look.result / f"{t}.jpg" if self._look and self._look.result else None
        return file if file and file.is_file() else None

    def _look_at(self, t: int) -> Picture | None:
        """Without a trained look, only its keys show it."""
        if file := self._look_file(t):
            return np.ascontiguousarray(np.asarray(cv2.imread(str(file)))[..., ::-1])
        key = (self.edit.look_keys if self.is_split else self.keys).get(t)
        return key.edited if key else None


@dataclass(frozen=True)
class _Pictures:
    """Stands in for the look."""

    picture_at: Callable[[int], Picture | None]

    kind: ClassVar[str] = Look.kind

    def follow(self, shot: Shot) -> Track:
        return {}

    def draw(self, track: Track, shot: Shot, frames: range, below: Iterable[Drawn]) -> Iterator[Drawn]:
        for rgb, frame in zip(map(self.picture_at, frames), below, strict=True):
            yield frame if rgb is None else frame.with_layer(rgb, {})


def _drawn(layers: list[tuple[Layer, Track]], shot: Shot, frames: range) -> Iterator[Drawn]:
    """Like `render`, with the tracks that there are."""
    drawn: Iterator[Drawn] = map(Drawn.of, shot.read(frames))
    for layer, track in sorted(layers, key=lambda one: ORDER.index(one[0].kind)):
        drawn = layer.draw(track, shot, frames, drawn)
    return drawn


def _state_at(paint: Job, t: int) -> Hashable:
    """Returns how a place lies in a frame, or None if it has not been followed there."""
    if not paint.result:
        return None
    frames, track = paint.result
    return (track["mesh"][t - frames.start].tobytes(), float(track["opacity"][t - frames.start])) if t in frames else None
