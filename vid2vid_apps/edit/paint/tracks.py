"""Follows painted regions through a shot, and says how sure that is.

The track of a region has these arrays, with one entry for each frame of the shot:
    mesh       where the nodes of the patch lie
    light      log(brightness / brightness in the keyframe) for red, green and blue, on a grid over the patch
    hidden     bits on a grid over the patch: where something may hide the surface
    shadow     the same for shadows that pass over it
    agreement  the correlation with the keyframe of all that lies under the paint; NaN outside the picture
    opacity    falls to 0 where the surface is lost or turns away
    coverage   how sure the paint is
"""

from collections.abc import Iterator, Sequence

import numpy as np

from pipeline.runtime import progress
from pipeline.runtime.hashing import key_of
from pipeline.runtime.prefetch import read_ahead
from pipeline.vision.masks import dilated
from pipeline.vision.warping import grid, is_inside, sample_at
from vid2vid_apps.edit.paint.decal import Decal, Region, gradient_length, log_grey, ramp
from vid2vid_apps.edit.paint.surface import MATCH, SurfaceFrame, SurfaceTracker, correlation
from vid2vid_apps.shared.camera import camera_motion
from vid2vid_apps.shared.shots import CHUNK, Shot, Track, edited_code_fields, load_arrays, pixel_hash, save_arrays

TRACK_VERSION = 2
"""Raise it when a change of the code changes tracks, so that stored ones are not used."""
LIGHT_GRID = 12
"""The light is stored at this many points along each side of the patch."""
BIT_GRID = 64
"""What is in shadow or hidden is stored at this many points along each side of the patch."""
FADE_FRAMES = 3
"""Lost paint fades out within this many frames."""
MOST_HIDDEN_FRAMES = 50
"""A surface that never shows again counts as hidden for this many frames."""
CLEAR_MATCH = (0.75, 0.9)
"""A surface behind a real object has more than the second; one that falls apart has less."""
SURE_GRIP = (0.35, 0.55)
"""Coverage rises from 0 to 1 between these. Paint with less grip has often slid along the lines of its surface."""
STILL_SPEED = 1.0
"""In pixels for each frame. A slower surface can be carried by the camera's motion alone."""
STRETCH = (2.5, 5.0)
"""Magnifications: above the first, paint starts to look drawn out."""
EDGE_ON = (0.16, 0.08)
"""Ratios of the smallest to the largest magnification, between which paint fades as its surface turns away."""
LEAST_AGREEMENT = 0.8
"""A surface has a higher agreement than this in a quarter of the TEST_FRAMES. Walking animals have less."""
TEST_FRAMES = range(6, 49)
"""In frames: the distances from the keyframe at which the agreement is tested."""
LARGE_SHARE = 0.02
"""An edit that covers this share of the frame may belong to an object."""
EDGE_CORRELATION = 0.6
"""An edit whose edges correlate this well with the footage's may belong to an object, however small it is."""


def follow_regions(regions: Sequence[Region], shot: Shot) -> dict[str, Track]:
    """Returns the track of each region, by its name.

    Those that are not in the shot's store are followed together, and stored.
    """
    tracks = {region.name: track for region in regions if (track := load_arrays(shot.store, _cache_key(region, shot)))}
    if missing := [region for region in regions if region.name not in tracks]:
        passes = _TrackingPass(missing, shot, step=-1), _TrackingPass(missing, shot, step=1)
        for tracking_pass in passes:
            tracking_pass.advance(len(tracking_pass.frames), shot.title("tracking paint"))
        for region, track in zip(missing, _join_passes(*passes), strict=True):
            save_arrays(shot.store, _cache_key(region, shot), track)
            tracks[region.name] = track
    return tracks


def follow_outwards(region: Region, shot: Shot) -> Iterator[tuple[range, Track]]:
    """Yields more and more frames around the keyframe, with their track so far.

    The last is that of `follow_regions`, and is stored.
    """
    if track := load_arrays(shot.store, _cache_key(region, shot)):
        yield shot.frames, track
        return
    passes, done = (_TrackingPass([region], shot, step=-1), _TrackingPass([region], shot, step=1)), 0
    while any(tracking_pass.frames for tracking_pass in passes):
        number = min(max(done, 2), CHUNK + done // 8)
        for tracking_pass in passes:
            tracking_pass.advance(number, "")
        done += number
        yield (
            range(max(region.t - done + 1, shot.frames.start), min(region.t + done, shot.frames.stop)),
            _join_passes(*passes)[0],
        )
    save_arrays(shot.store, _cache_key(region, shot), _join_passes(*passes)[0])


def _cache_key(region: Region, shot: Shot) -> str:
    """Returns the key of a track, which depends only on the footage, and on the frame and mask of its region."""
    fields = {
        "footage": shot.content,
        "paint": TRACK_VERSION,
        "key": region.t - shot.frames.start,
        "mask": pixel_hash(region.mask),
    }
    return key_of(fields | edited_code_fields(__name__))


def is_surface(region: Region, track: Track, shot: Shot) -> bool:
    """Returns whether a region lies on a surface, and is not an edit of an object that changes its shape.

    Small paint with shapes of its own is always on a surface.
    """
    decal = Decal(region, track, shot.frames.start)
    before, after = (gradient_length(colours)[decal.mask > 0] for colours in (decal.below, decal.below + decal.change))
    before, after = before - before.mean(), after - after.mean()
    keeps_edges = before @ after > EDGE_CORRELATION * np.linalg.norm(before) * np.linalg.norm(after)
    if not keeps_edges and decal.mask.sum() < LARGE_SHARE * region.mask.size:
        return True
    is_known, distance = ~np.isnan(track["agreement"]), np.abs(np.array(shot.frames) - region.t)
    nearest = min(TEST_FRAMES.start, distance[is_known].max() // 2)
    is_tested = is_known & (distance >= nearest) & (distance < TEST_FRAMES.stop)
    return bool(np.quantile(track["agreement"][is_tested], 0.75) > LEAST_AGREEMENT)


class _TrackingPass:
    """Follows regions in one direction of time. Each starts at its keyframe."""

    def __init__(self, regions: Sequence[Region], shot: Shot, *, step: int) -> None:
        keyframes = [region.t for region in regions]
        self.frames = (
            range(min(keyframes), shot.frames.stop) if step == 1 else range(max(keyframes), shot.frames.start - 1, -1)
        )
        """The frames that have not been followed yet."""
        self._keyframes, self._shot = keyframes, shot
        self._trackers = [SurfaceTracker(region.source, region.mask) for region in regions]
        self._records = [[_track_entry(tracker)] for tracker in self._trackers]
        self._before: SurfaceFrame | None = None

    def advance(self, number: int, title: str) -> None:
        frames, self.frames = self.frames[:number], self.frames[number:]
        prefetched = read_ahead(map(SurfaceFrame, frames, self._shot.read_any_direction(frames)))
        for frame in progress.track(prefetched, title, len(frames)):
            camera = np.eye(3) if self._before is None else camera_motion(self._before.small, frame.small, frame.scale)
            for keyframe, tracker, record in zip(self._keyframes, self._trackers, self._records, strict=True):
                if (frame.t - keyframe) * frames.step > 0:
                    tracker.step(frame, camera)
                    record.append(_track_entry(tracker))
            self._before = frame

    def tracks(self) -> list[Track]:
        return [
            _with_opacity_and_coverage({name: np.stack([entry[name] for entry in record]) for name in record[0]})
            for record in self._records
        ]


def _join_passes(backwards: _TrackingPass, forwards: _TrackingPass) -> list[Track]:
    both = zip(backwards.tracks(), forwards.tracks(), strict=True)
    return [{name: np.concatenate([earlier[name][:0:-1], later[name]]) for name in earlier} for earlier, later in both]


def _track_entry(tracker: SurfaceTracker) -> Track:
    """Returns the values of the track's arrays for the frame that the tracker has reached."""
    now, patch, painted = tracker.last, tracker.patch, tracker.painted
    hidden = dilated(now.inside - now.visible, 2) if now.is_seen else np.ones_like(now.inside)
    is_outside = is_inside(now.warp.to_frame(patch.pixels), tracker.source.shape)[painted > 0].mean() < 0.5
    return {
        "mesh": now.warp.mesh,
        "light": _on_grid(now.light, LIGHT_GRID).astype(np.float16),
        "shadow": np.packbits(_on_grid(dilated(now.shadow, 2) * now.visible, BIT_GRID) > 0, axis=-1),
        "hidden": np.packbits(_on_grid(hidden, BIT_GRID) > 0, axis=-1),
        "agreement": np.array(
            np.nan if is_outside else correlation(tracker.log_keyframe, log_grey(now.shown), painted * now.inside),
            np.float32,
        ),
        "match": np.array(now.match if now.is_seen else 0.0),
        "grip": np.array(now.grip),
        "visible": np.array((now.visible * painted).sum() / max((now.inside * painted).sum(), 1)),
        "speed": np.array(np.linalg.norm(tracker.velocity)),
        "scales": np.array(now.warp.scales),
    }


def _on_grid(image: np.ndarray, side: int) -> np.ndarray:
    return sample_at(image, grid(np.linspace(0, image.shape[1] - 1, side), np.linspace(0, len(image) - 1, side)))


def _with_opacity_and_coverage(track: Track) -> Track:
    """Judges each gap in which the surface was not seen: hidden, outside the picture, or lost."""
    match, grip, visible, speed = (track.pop(name) for name in ("match", "grip", "visible", "speed"))
    larger, smaller = track.pop("scales").T
    is_outside = np.isnan(track["agreement"])
    sure = ramp(match, MATCH, 2 * MATCH) * _hidden_not_lost(visible, match)
    # for each frame, the last one up to it in which the surface was inside the picture
    last_inside = np.maximum.accumulate(np.arange(len(match)) * ~is_outside)
    match_on_leaving = np.maximum(match[last_inside], match[np.maximum(last_inside - FADE_FRAMES, 0)])
    has_left = is_outside & (match_on_leaving > 2 * MATCH)
    coverage = np.where(is_outside, has_left, sure * ramp(grip, *SURE_GRIP) * ramp(larger, *STRETCH[::-1]))
    opacity = ramp(match, MATCH, 1.4 * MATCH)
    gaps = np.flatnonzero(np.diff(np.r_[True, match > 0, True])).reshape(-1, 2)  # the runs of frames without a match
    for start, stop in gaps:
        gap, age = slice(start, stop), np.arange(stop - start)
        was_covered = (
            visible[start - 1] < 0.5
            and sure[start - 1] > 0.9
            and speed[start - 1] < STILL_SPEED
            and not is_outside[start]
        )
        opacity[gap] = (
            _bridge_gap(track["mesh"], gap)
            if stop < len(match)
            else opacity[start - 1] * ramp(age, FADE_FRAMES - 1, -1)
        )
        coverage[gap] = np.max(
            [opacity[gap], has_left[gap], was_covered * ramp(age, 2 * MOST_HIDDEN_FRAMES, MOST_HIDDEN_FRAMES)], axis=0
        )
    opacity *= ramp(smaller / larger, *EDGE_ON[::-1])
    return track | {"opacity": opacity, "coverage": coverage.astype(np.float32)}


def _hidden_not_lost(visible: np.ndarray, match: np.ndarray) -> np.ndarray:
    """Returns for each frame how sure it is that unseen paint is only hidden.

    Paint that never shows again may have been lost.

    It counts as hidden only while the rest of its surface matches clearly.
    """
    shows_again = np.maximum.accumulate(visible[::-1])[::-1]
    has_started = visible[:2].min() > 0.3  # else the track has kept to the surroundings from its first step
    return np.maximum(ramp(shows_again, 0.2, 0.7), has_started * ramp(match, *CLEAR_MATCH))


def _bridge_gap(meshes: np.ndarray, gap: slice) -> float:
    """Leads the meshes of a gap to where the surface was found again.

    Returns 1 if that is near where it was expected, else 0.
    """
    refound = meshes[gap.stop]
    error = refound - (2 * meshes[gap.stop - 1] - meshes[max(gap.stop - 2, 0)])
    meshes[gap] += np.linspace(0, 1, gap.stop - gap.start + 2)[1:-1, None, None, None] * error
    relative_error = float(np.linalg.norm(error.mean(axis=(0, 1))) / np.linalg.norm(refound[-1, -1] - refound[0, 0]))
    return float(ramp(relative_error, 0.4, 0.2))
