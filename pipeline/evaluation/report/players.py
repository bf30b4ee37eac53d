"""Writes the videos of a clip for a web page. The macro `players` in players.html.j2 plays them side by side."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
from jaxtyping import UInt8

from pipeline.io import arrays, video
from pipeline.params.metrics import METHOD_LABELS, REAL
from pipeline.vision import visualize


@dataclass(frozen=True)
class PlayerVideo:
    key: str
    """Part of the file names: media/<clip>.<key>.mp4."""
    caption: str
    frame: Callable[[int], UInt8[np.ndarray, "h w 3"]]
    """Returns the RGB frame with this number."""
    num_frames: int | None = None
    """Set if it has only the first frames of its clip."""

    @property
    def is_generated(self) -> bool:
        return self.key not in ("real", REAL, "maps")


def write_videos(
    media: Path, clip: str, videos: Sequence[PlayerVideo], num_frames: int, frames_per_second: str, crf: int
) -> dict[str, Any]:
    """Writes an mp4 and its first frame for each video.

    Returns the values for the macro, which shows the first video large.

    `frames_per_second`: a fraction such as 30000/1001. `crf`: H.264 quality; higher values give smaller files.
    """
    media.mkdir(exist_ok=True)
    for shown in videos:
        frames = map(shown.frame, range(num_frames))
        video.write_mp4(media / f"{clip}.{shown.key}.mp4", frames, frames_per_second, crf, generated=shown.is_generated)
        visualize.save(media / f"{clip}.{shown.key}.png", shown.frame(0))
    height, width, _ = videos[0].frame(0).shape
    return {"name": clip, "height": height, "width": width, "videos": videos}


def real_video_caption(frames: arrays.ArrayFile) -> str:
    """Returns the caption for the original video.

    The included sample dataset is rendered, so its video is not called real.
    """
    if frames.attributes.get("simulated_motion"):
        return "still with simulated motion"
    return "rendered video" if frames.attributes.get("source_kind") == "sample_street" else METHOD_LABELS[REAL]
