"""clips -> edges: line drawings, or face sketches with their landmarks.

For faces, the attribute `missing` lists the frames without a face, where edges are 0 and landmarks
NaN. The attribute `carried` lists the frames with interpolated landmarks.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params
from pipeline.clips import scene_cuts
from pipeline.clips.frame_gaps import fill_gaps, present, refuse_gaps, smoothed
from pipeline.extraction import backends, face_sketch
from pipeline.extraction.backends.edges import Draw, LandmarkDetector
from pipeline.io import arrays
from pipeline.prefetch import ahead, behind
from pipeline.progress import Tracked, track


@dataclass(frozen=True)
class _Shot:
    """Frames that can be read several times."""

    rgb: arrays.ArrayView
    frames: range

    def __iter__(self) -> Iterator[np.ndarray]:
        return (self.rgb[t] for t in self.frames)


def run_clip(clips: Path, out: Path, p: params.Edges, made_by: dict[str, Any], device: str, bar: str = "") -> None:
    """Writes `edges.zip` with `edge`, and for faces also `landmarks`."""
    backend: Draw | LandmarkDetector = backends.load(p, clips=clips, device=device)
    frames, attributes = arrays.reading(clips / "frames.zip"), made_by
    if isinstance(backend, LandmarkDetector):
        shots = [backend.locate(Tracked(_Shot(frames["rgb"], shot), bar, len(shot))) for shot in scene_cuts.of_clip(frames)]
        found, landmarks = np.concatenate(shots), np.concatenate([smoothed(fill_gaps(shot, p.carry), p.smooth) for shot in shots])
        missing = np.flatnonzero(~present(landmarks)).tolist()
        refuse_gaps(missing, clips.name, p)
        interpolated = np.flatnonzero(present(landmarks) & ~present(found)).tolist()
        attributes = {**made_by, "missing": missing, "carried": interpolated}
        if not backend.sketches:
            height, width = frames["rgb"].shape[1:3]
            return arrays.write(out / "edges.zip", {**attributes, "width": width, "height": height}, landmarks=landmarks)
    with arrays.writing(out / "edges.zip", attributes) as writer, behind(writer.append) as append:
        for t, rgb in enumerate(track(ahead(frames["rgb"]), bar, len(frames["rgb"]))):
            if isinstance(backend, LandmarkDetector):
                append("edge", face_sketch.draw(rgb, landmarks[t]))
                append("landmarks", landmarks[t])
            else:
                append("edge", backend(rgb))
