"""Any frame of the footage, as the clips would show it.

The clips leave out some frames, and most of those of a long video.
"""

from functools import cached_property
from pathlib import Path

import numpy as np
from jaxtyping import UInt8

from pipeline import params, paths
from pipeline.clips import raw_files, trimming
from pipeline.clips.clips import fit_to_clip
from pipeline.clips.sources import Item, SourceFrame, image_files, items_of
from pipeline.io.video import Video
from pipeline.vision.boxes import Box


class Frames:
    """The frames of all sequences, one after another."""

    def __init__(self, source: params.Videos | params.Frames, clips: params.Clips) -> None:
        path = paths.raw(source.path)
        self.clips, self.sequences = (
            clips,
            [_Sequence(item, raw_files.root(path)) for item in items_of(source, raw_files.names(path))],
        )
        self.starts = np.cumsum([0, *map(len, self.sequences)]).tolist()

    def __len__(self) -> int:
        return int(self.starts[-1])

    def __getitem__(self, number: int) -> UInt8[np.ndarray, "h w 3"]:
        n = int(np.searchsorted(self.starts, number, side="right")) - 1
        sequence = self.sequences[n]
        return fit_to_clip(SourceFrame(sequence.frame(number - self.starts[n])), self.clips, sequence.item.name).rgb


class _Sequence:
    def __init__(self, item: Item, root: Path) -> None:
        self.item, self.root = item, root
        accurate = item.parameters.get("accurate_colours", False)
        self.video = Video(root / item.files[0], accurate=accurate) if item.kind == "videos" else None

    def __len__(self) -> int:
        return len(self.item.files if self.video is None else self.video)

    def frame(self, t: int) -> UInt8[np.ndarray, "h w 3"]:
        return (
            next(trimming.cropped([self._whole(t)], self._picture))
            if self.item.parameters.get("cut_bars")
            else self._whole(t)
        )

    def _whole(self, t: int) -> UInt8[np.ndarray, "h w 3"]:
        if self.video is not None:
            return next(self.video.read(range(t, t + 1)))
        return next(
            image_files.sequence(
                self.root, self.item.files[t : t + 1], self.item.parameters.get("pages", ())[t : t + 1]
            )
        )

    @cached_property
    def _picture(self) -> Box:
        """A few frames are enough to find the bars."""
        return trimming.find(map(self._whole, range(0, len(self), len(self) // 12 + 1))).picture
