"""clips -> edges: line drawings, or face sketches with their landmarks.

For faces, the attribute `missing` lists the frames without a face, where edges are 0 and landmarks
NaN. The attribute `carried` lists the frames with interpolated landmarks.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from pipeline import params
from pipeline.context import StageContext
from pipeline.io import arrays
from pipeline.maps.keypoints import eyes, face_sketch
from pipeline.preprocessing import backends
from pipeline.preprocessing.backends.edges import Draw, LandmarkDetector
from pipeline.preprocessing.clips import scene_cuts
from pipeline.runtime.prefetch import background_writer, read_ahead
from pipeline.runtime.progress import RereadableProgress, track_frames
from pipeline.vision.frame_gaps import fill_gaps, has_all_points, refuse_gaps


@dataclass(frozen=True)
class _RereadableFrames:
    """Frames that can be read several times."""

    rgb: arrays.ArrayView
    frames: range

    def __iter__(self) -> Iterator[np.ndarray]:
        return (self.rgb[t] for t in self.frames)


def run_clip(clips: Path, p: params.Edges, context: StageContext) -> None:
    """Writes `edges.zip` with `edge`, and for faces also `landmarks`, and `irises` if the backend detects them."""
    backend: Draw | LandmarkDetector = backends.load(p, clips=clips, device=context.device)
    frames = arrays.reading(clips / "frames.zip")
    if isinstance(backend, LandmarkDetector):
        return _write_faces(backend, frames, name=clips.name, p=p, context=context)
    with (
        arrays.writing(context.out / "edges.zip", context.made_by) as writer,
        background_writer(writer.append) as append,
    ):
        for rgb in track_frames(read_ahead(frames["rgb"]), context.bar, len(frames["rgb"])):
            append("edge", backend(rgb))


def _write_faces(
    backend: LandmarkDetector, frames: arrays.ArrayFile, *, name: str, p: params.Edges, context: StageContext
) -> None:
    shots = [
        backend.locate(RereadableProgress(_RereadableFrames(frames["rgb"], shot), context.bar, len(shot)))
        for shot in scene_cuts.shots_of_clip(frames)
    ]
    landmarks = np.concatenate([eyes.smooth_face(fill_gaps(shot, p.carry), p.smooth) for shot in shots])
    missing = np.flatnonzero(~has_all_points(landmarks)).tolist()
    refuse_gaps(missing, name, p)
    interpolated = np.flatnonzero(has_all_points(landmarks) & ~has_all_points(np.concatenate(shots))).tolist()
    file = context.out / "edges.zip"
    attributes = {**context.made_by, "missing": missing, "carried": interpolated}
    if not backend.sketches:
        height, width = frames["rgb"].shape[1:3]
        return arrays.write(file, {**attributes, "width": width, "height": height}, landmarks=landmarks)
    with arrays.writing(file, attributes) as writer, background_writer(writer.append) as append:
        for rgb, points in zip(
            track_frames(read_ahead(frames["rgb"]), context.bar, len(landmarks)), landmarks, strict=True
        ):
            around = np.zeros(rgb.shape[:2], np.uint8) if p.face_only else face_sketch.edges(rgb)
            append("edge", face_sketch.draw_over(around, points))
            for array, values in eyes.as_arrays(points).items():
                append(array, values)
