"""The layers of one shot, as far as they have been followed.

It asks for the jobs that they need, and never waits for one.
"""

import shutil
import weakref
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

import numpy as np

from pipeline.io.images.pixels import encode_png
from pipeline.io.recording import Recording
from pipeline.vision.masks import distance_to
from vid2vid_apps.edit.edit import ShotEdit
from vid2vid_apps.edit.keyframes.files import with_settings
from vid2vid_apps.edit.keyframes.keyframe import Keyframe, Keyframes
from vid2vid_apps.edit.layers import Drawn, render
from vid2vid_apps.edit.look.layer import Look, Network
from vid2vid_apps.edit.page.files import SavedEdit
from vid2vid_apps.edit.page.jobs import Jobs, PageJob, Priority
from vid2vid_apps.edit.page.so_far import FollowedSoFar, LookSoFar, pad_track, rough_fill
from vid2vid_apps.edit.paint.decal import Region
from vid2vid_apps.edit.paint.tracks import follow_outwards
from vid2vid_apps.edit.removal.background import Background, Fill
from vid2vid_apps.edit.things.effects import Mattes
from vid2vid_apps.edit.things.thing import FollowedThing, MarkedThing
from vid2vid_apps.shared.shots import Shot, Track, pixel_hash
from vid2vid_apps.shared.tracking.mask_track import MaskTrack

FRAMES_UNTIL_SURVEYED = 12
"""Until the cuts are known, layers are followed this many frames in each direction."""


@dataclass(frozen=True)
class Context:
    """What all shots share."""

    recording: Recording
    jobs: Jobs
    folder: Path
    """For temporary files."""
    trained_look: Callable[[Keyframes], Network | None]
    """Returns the network that has been trained on these keyframes, if there is one."""
    trainings: int = 0
    """Rises when there may be a new network."""


class ShotLayers:
    def __init__(
        self,
        shot: Shot,
        saved: SavedEdit,
        keyframes: Mapping[int, PageJob],
        context: Context,
        earlier: ShotLayers | None,
    ) -> None:
        """Asks for the jobs that the shot needs, and builds its layers from what they have so far.

        `keyframes`: the jobs that have read them.

        The split and the background of `earlier` stay until new ones are ready.
        """
        self.shot, self._context, self._want = shot, context, context.jobs.want
        self._id = shot.content, shot.frames
        self.things = [self._follow_thing(thing.restrict_to_shot(shot.frames)) for thing in saved.things]

        own_jobs = {t: job for t, job in keyframes.items() if t in shot.frames}
        settings = saved.source.model_dump(include={"carry", "carry_at", "places"})
        self.keyframes = {
            t: with_settings(job.result[t], t, settings, context.recording) for t, job in own_jobs.items()
        }
        self._split: PageJob | None = _if_done(
            self._split_keyframes(tuple((job.id, self.keyframes[t].carry) for t, job in own_jobs.items()))
        )
        self.is_split = not own_jobs or self._split is not None
        if not self.is_split and earlier:
            self._split = earlier._split
        self.of_keyframes: ShotEdit = self._split.result if self._split else ShotEdit(shot)
        self._version_of_keyframes = _id_of(self._split), tuple(job.id for job in own_jobs.values()), self.is_split

        self.edit = self._with_strokes(saved, settings)
        self.paint = {region.name: self._follow_paint(region) for region in self.edit.regions}
        self._painted = {
            region.name: (pixel_hash(region.edited[region.mask > 0]), region.frames) for region in self.edit.regions
        }

        self._removed_ids = self._track_ids(self.edit.things.removed)
        self._background: PageJob | None = _if_done(self._find_background()) if self._removed_ids else None
        self._has_background = not self._removed_ids or self._background is not None
        if not self._has_background and earlier and earlier._removed_ids == self._removed_ids:
            self._background = earlier._background
        self._look = self._draw_look()

    @property
    def is_trained(self) -> bool | None:
        """Returns whether the look, if there is one, has its network; None if that is not known yet."""
        if not self.is_split:
            return None
        if not self.edit.has_look or (self._look and self._look.result):
            return True
        return False if _if_done(self._look) else None

    def version(self, t: int) -> Hashable:
        """Returns what changes when the picture of this frame does, or None if it is as it was filmed."""
        # a thing does not hide paint that lies on it in its keyframe
        deciding = t, *(region.t for region in self.edit.regions)
        things = tuple((thing.version, *map(thing.is_known, deciding)) for thing in self.things)
        paint = tuple((job.id, self._painted[name], _paint_state_at(job, t)) for name, job in self.paint.items())
        if not (things or paint or self.keyframes):
            return None
        return things, paint, self._version_of_keyframes, _id_of(self._background), self._look_so_far().file(t)

    def is_final(self, t: int) -> bool:
        """Returns whether all layers of frame t are computed, so that it shows no stand-in."""
        is_followed = all(thing.is_known(t) for thing in self.things) and all(
            _paint_state_at(job, t) for job in self.paint.values()
        )
        has_look = not self.edit.has_look or self.is_trained is False or self._look_so_far().file(t) is not None
        return is_followed and self.is_split and self._has_background and has_look

    def draw(self, frames: range, *, as_draft: bool = False) -> Iterator[Drawn]:
        """Yields these frames with the layers so far.

        A draft has no strokes, or they would come back as paint of its keyframe.
        """
        regions = [region for region in self.edit.regions if not (as_draft and region.is_stroke)]
        tracks = {
            region.name: pad_track(so_far, self.shot.frames)
            for region in regions
            if (so_far := self.paint[region.name].result)
        }
        drawn = render(self.edit.layers(fill=self._fill(), look=self._look_so_far(), tracks=tracks), self.shot, frames)
        return map(self._with_shadows, frames, drawn)

    def _with_shadows(self, t: int, frame: Drawn) -> Drawn:
        """Adds each shadow that is removed to the outline of the nearest thing that casts one."""
        casting = [thing.name for thing in self.edit.things.removed if thing.settings.shadow and t in thing.frames]
        if not (
            casting and self._background and (shadow := self._background.result.shadow(t, frame.rgb.shape[1::-1])).any()
        ):
            return frame
        nearest = np.argmin([distance_to(frame.mattes[name] > 0) for name in casting], axis=0)
        with_shadow = {name: frame.mattes[name] | shadow * (nearest == n) for n, name in enumerate(casting)}
        return replace(frame, mattes=frame.mattes | with_shadow)

    def _fill(self) -> Fill:
        return self._background.result.fill if self._background else partial(rough_fill, self.edit.things.removed)

    def _look_so_far(self) -> LookSoFar:
        return LookSoFar(
            self._look.result if self._look else None, self.edit.look_keyframes if self.is_split else self.keyframes
        )

    def _with_strokes(self, saved: SavedEdit, settings: dict[str, Any]) -> ShotEdit:
        keyframes = dict(self.keyframes)
        for t in saved.strokes.keys() & self.shot.frames:
            keyframe = keyframes.get(t) or with_settings(
                Keyframe.unedited(self.shot.frame(t)), t, settings, self._context.recording
            )
            keyframes[t] = replace(keyframe, strokes=saved.strokes[t])
        edit = replace(self.of_keyframes, things=replace(self.of_keyframes.things, followed=self.things))
        return edit.with_strokes(dict(sorted(keyframes.items())))

    def _track_ids(self, things: Sequence[FollowedThing]) -> Hashable:
        return tuple((_id_of(thing.job), frozenset(thing.absent)) for thing in self.things if thing in things)

    def _cancellable_shot(self, job: PageJob) -> Shot:
        """Returns the shot with a reader that lets the job pause or end at each frame."""
        return replace(
            self.shot,
            read=lambda frames: job.with_progress(self.shot.read(frames)),
            check_cancelled=job.wait_for_turn,
        )

    def _follow_thing(self, thing: MarkedThing) -> FollowedSoFar:
        """Asks for the job that follows a thing through the shot, and returns the thing with what is known so far."""
        anchors = thing.anchors(self.shot.frames)

        def follow(job: PageJob) -> MaskTrack:
            track = job.result = MaskTrack(anchors, self._cancellable_shot(job), still=thing.settings.still)
            for done, _ in enumerate(job.with_progress(track.follow(), len(self.shot.frames))):
                if not done:  # the stored frames come first
                    job.reused = sum(t in track for t in self.shot.frames) / len(self.shot.frames)
                if (
                    not self.shot.is_surveyed
                    and not thing.settings.still
                    and done > 2 * FRAMES_UNTIL_SURVEYED * len(thing.masks)
                ):
                    break
            return track

        job_id = (
            "thing",
            self._id,
            thing.settings.still,
            tuple((t, pixel_hash(mask)) for t, mask in anchors.items()),
        )
        priority = Priority.THING if self.shot.is_surveyed else Priority.BEFORE_CUTS
        return FollowedSoFar(
            thing, self.shot, self._want(job_id, f"Tracking {thing.name}", priority, follow) if thing.masks else None
        )

    def _follow_paint(self, region: Region) -> PageJob:
        def follow(job: PageJob) -> tuple[range, Track]:
            for frames, track in follow_outwards(region, self._cancellable_shot(job)):
                job.result, job.progress = (frames, track), len(frames) / len(self.shot.frames)
                if not self.shot.is_surveyed and len(frames) > FRAMES_UNTIL_SURVEYED:
                    break
            return frames, track

        return self._want(
            ("paint", self._id, region.t, pixel_hash(region.mask)), "Tracking paint", Priority.PAINT, follow
        )

    def _want_after_things(
        self, job_id: Hashable, title: str, priority: Priority, work: Callable[[PageJob], Any]
    ) -> PageJob | None:
        """Asks for a job once the cuts are known and the things have been followed. Returns None until then."""
        is_ready = self.shot.is_surveyed and all(thing.is_done for thing in self.things)
        return self._want((self._id, job_id), title, priority, work) if is_ready else None

    def _split_keyframes(self, keyframes: tuple[Hashable, ...]) -> PageJob | None:
        def split(job: PageJob) -> ShotEdit:
            unlimited = {t: replace(keyframe, limits=()) for t, keyframe in self.keyframes.items()}
            return ShotEdit.from_keyframes(unlimited, self._cancellable_shot(job), things=self.things)

        job_id = "split", keyframes, tuple(thing.version for thing in self.things)
        return (
            self._want_after_things(job_id, "Looking at the keyframes", Priority.READING, split) if keyframes else None
        )

    def _find_background(self) -> PageJob | None:
        def find(job: PageJob) -> Background:
            return Background(things.hole(), self._cancellable_shot(job))

        things = self.edit.things
        plates = tuple((t, *map(pixel_hash, plate)) for t, plate in things.plates.items())
        job_id = (
            "background",
            self._removed_ids,
            self._track_ids(things.staying),
            plates,
            tuple(thing.settings.shadow for thing in things.removed),
        )
        if not self.is_split:
            return None
        return self._want_after_things(job_id, "Finding what is behind it", Priority.BACKGROUND, find)

    def _draw_look(self) -> PageJob | None:
        """Asks for the job that draws the look.

        The look cannot be drawn for a single frame, so all of its frames are kept in a folder.
        """

        def draw(job: PageJob) -> Path | None:
            if not (network := self._context.trained_look(self.edit.look_keyframes)):
                return None
            folder = Path(mkdtemp(dir=self._context.folder))
            weakref.finalize(job, shutil.rmtree, folder, ignore_errors=True)  # when no layers show it any more
            job.result, shot = folder, self._cancellable_shot(job)
            look = Look(network, self.edit.look_keyframes, shot)
            layers = self.edit.layers(fill=self._fill(), look=look, tracks={})
            up_to_look = [layer for layer in layers[: layers.index(look) + 1] if not isinstance(layer, Mattes)]
            drawn = render(up_to_look, shot, shot.frames)
            for t, frame in zip(shot.frames, job.with_progress(drawn, len(shot.frames)), strict=True):
                # PNG has no loss, which matters because drafts are made of these frames.
                (folder / "next.png").write_bytes(encode_png(frame.rgb))
                (folder / "next.png").rename(folder / f"{t}.png")
            return folder

        if not self.edit.has_look or (self._removed_ids and not self._background):
            return None
        keyframes = tuple((t, pixel_hash(keyframe.edited)) for t, keyframe in self.edit.look_keyframes.items())
        job_id = "look", keyframes, _id_of(self._background), self._context.trainings
        return self._want((self._id, job_id), "Drawing the look", Priority.LOOK, draw)


def _if_done(job: PageJob | None) -> PageJob | None:
    return job if job and job.is_done else None


def _id_of(job: PageJob | None) -> Hashable:
    return job.id if job else None


def _paint_state_at(paint: PageJob, t: int) -> Hashable:
    """Returns how a region lies in a frame, or None if it has not been followed there."""
    if not paint.result:
        return None
    frames, track = paint.result
    if t not in frames:
        return None
    return track["mesh"][t - frames.start].tobytes(), float(track["opacity"][t - frames.start])
