"""Extracts the maps of a video segment by segment, so that at most two segments are stored at a time.

Each segment becomes a clip folder, with some frames of its neighbours for label votes, optical flow and tracking.
Instances and depth continue from the state of the previous segment instead.
Keypoints take a first pass, because the choice of the main person and their fit depend on whole shots.
"""

from collections.abc import Callable, Iterator
from copy import deepcopy
from dataclasses import dataclass, replace
from itertools import chain, count, islice
from math import ceil
from pathlib import Path
from typing import Any

import numpy as np

from pipeline.context import StageContext
from pipeline.inference import segments
from pipeline.inference.generate import require_suitable
from pipeline.inference.generator import TrainedGenerator
from pipeline.inference.segments import InferenceState, MapStream, WorkFolder
from pipeline.inference.shot_guide import MappedFrame
from pipeline.inference.video_maps import ScaledVideo, find_maps, read_cuts, write_frames
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.maps.keypoints import eyes
from pipeline.preprocessing import pose_tracking
from pipeline.preprocessing.clips.scene_cuts import shot_ranges
from pipeline.runtime.progress import Bar, transient_bars
from pipeline.vision.frame_gaps import has_all_points

OVERLAP = 4
PERSON_OVERLAP = 16
"""In frames, on each side of a segment. The boxes and keypoints of faces and people are smoothed over more frames."""


@dataclass(frozen=True)
class SegmentClip:
    """The frames of a segment and of its overlap, stored as a clip."""

    folder: Path
    own: range
    """The frames of the segment, counted in the clip."""
    in_video: range
    """The same frames, counted in the video."""


@dataclass(frozen=True)
class SegmentExtractor:
    video: ScaledVideo
    preprocessing: Preprocessing
    labeller: Path
    device: str
    work: WorkFolder

    @property
    def keypoints(self) -> Path:
        """The folder with the keypoints of the whole video."""
        return self.work.path / "keypoints"

    def stream(self, generator: TrainedGenerator, name: str) -> MapStream:
        if "pose" in self.preprocessing.stages:
            self.work.remember("tracked", lambda: segments.report_missing(self.extract_keypoints(), name))

        def extract_each(start: int, carried: dict[str, Any]) -> Iterator[tuple[SegmentClip, Maps, list[int], Any]]:
            for clip in self._write_clips(start):
                with transient_bars():
                    maps = self._extract(clip, carried)
                yield clip, maps, read_cuts(clip.folder), deepcopy(carried)

        def read(state: InferenceState) -> Iterator[MappedFrame]:
            extracted = extract_each(state.num_frames, deepcopy(state.carried))
            if self.video.num_frames:  # the frames of an iterator must be read in the caller's thread
                extracted = self.work.one_ahead(extracted, self.device)
            for clip, maps, cuts, carried in extracted:
                state.carried = carried
                require_suitable(maps, generator, name)
                state.report_missing(maps, name, start=clip.in_video.start, total=self.video.num_frames)
                frames = segments.read_segment(maps, range(len(maps)), generator, state)
                yield from zip(frames, (t in cuts for t in clip.own), strict=True)

        return MapStream(self.video.num_frames, read)

    def extract_keypoints(self) -> Maps:
        """Writes the poses of the whole video, or else its face landmarks, to the folder `keypoints`."""
        folder = self.work.empty_folder(self.keypoints.name)
        arrays.write(folder / "frames.zip", {"cuts": self.video.cuts})
        if "pose" in self.preprocessing.stages:
            parts = self._first_pass("finding poses", self._detect_people)
            found = replace(parts[0], by_frame=[people for part in parts for people in part.by_frame])
            shots = shot_ranges(read_cuts(folder), len(found.by_frame))
            p = self.preprocessing.section("pose")
            pose_tracking.write_tracks(found, shots, name="the video", p=p, context=StageContext(folder))
        else:
            landmarks = np.concatenate(self._first_pass("finding face landmarks", self._detect_landmarks))
            missing = np.flatnonzero(~has_all_points(landmarks)).tolist()
            arrays.write(folder / "edges.zip", {"missing": missing}, **eyes.as_arrays(landmarks))
        return Maps.in_folder(folder)

    def _extract(self, clip: SegmentClip, carried: dict[str, Any]) -> Maps:
        p = self.preprocessing
        built_in_extra = [name for name in p.extra_maps if not p.section(name).own_file]
        continued = [stage for stage in p.stages if stage in ("instances", *built_in_extra)]
        overlapped = [stage for stage in p.stages if stage not in ("pose", *continued)]
        find_maps(clip.folder, p, self.labeller, self.device, stages=overlapped)
        out = self.work.segment_folder(clip.in_video.start // segments.SEGMENT_FRAMES, self.device)
        for name in [*overlapped, "frames"] if continued else overlapped:
            _copy_frames(clip.folder / f"{name}.zip", clip.own, out)
        if "pose" in p.stages:
            _copy_frames(self.keypoints / "pose.zip", clip.in_video, out)
        return find_maps(out, p, self.labeller, self.device, stages=continued, carried=carried)

    def _detect_people(self, clip: SegmentClip) -> pose_tracking.Detections:
        context = StageContext(clip.folder, device=self.device, bar="detecting people")
        found = pose_tracking.detect(clip.folder, self.preprocessing.section("pose"), context)
        return replace(found, by_frame=[found.by_frame[t] for t in clip.own])

    def _detect_landmarks(self, clip: SegmentClip) -> np.ndarray:
        maps = find_maps(clip.folder, self.preprocessing, self.labeller, self.device)
        return eyes.read_points(maps.files()["edges"], clip.own)

    def _first_pass[T](self, title: str, detect: Callable[[SegmentClip], T]) -> list[T]:
        """Returns the result for each segment. Each is saved, so that the pass resumes."""
        results: list[T] = []
        while self.work.has(f"keypoints-{len(results)}"):
            results.append(self.work.load(f"keypoints-{len(results)}"))
        start, total = len(results) * segments.SEGMENT_FRAMES, self.video.num_frames
        if total and start >= total:
            return results
        with Bar(title, total, start, unit="frame") as bar, transient_bars():
            for clip in self._write_clips(start):
                results.append(detect(clip))
                self.work.save(f"keypoints-{len(results) - 1}", results[-1])
                bar.update(len(clip.own))
        return results

    def _write_clips(self, start: int) -> Iterator[SegmentClip]:
        """Yields the segments from the frame `start` on. Each replaces the one before, and no frame is read twice."""
        overlap, length = self._overlap(), segments.SEGMENT_FRAMES
        frames = self.video.read(max(0, start - overlap))
        shared: list[tuple[Picture, bool]] = []
        for first in count(start, length):
            before = min(first, overlap)
            folder = self.work.empty_folder("clip")
            write_frames(islice(chain(shared, frames), before + length + overlap), folder, self.video.frames_per_second)
            rgb, cuts = arrays.reading(folder / "frames.zip")["rgb"], read_cuts(folder)
            own = range(before, min(before + length, len(rgb)))
            yield SegmentClip(folder, own, range(first, first + len(own)))
            if own.stop == len(rgb):
                return
            shared = [(rgb[t], t in cuts) for t in range(max(0, own.stop - overlap), len(rgb))]

    def _overlap(self) -> int:
        least = OVERLAP if self.video.cuts is None else PERSON_OVERLAP
        if "segmentation" not in self.preprocessing.stages:
            return least
        p = self.preprocessing.section("segmentation")
        return ceil(max(least, p.votes) / p.batch_size) * p.batch_size  # a label may depend on its whole batch


def _copy_frames(file: Path, frames: range, out: Path) -> None:
    """Copies some frames of all arrays to a file of the same name in the folder `out`."""
    source = arrays.reading(file)
    attributes = dict(source.attributes)
    for name, kept in (("missing", frames), ("cuts", frames[1:])):
        attributes[name] = [t - frames.start for t in attributes.get(name, ()) if t in kept]
    with arrays.writing(out / file.name, attributes) as writer:
        for name in source.names():
            for t in frames:
                writer.append(name, source[name][t])
