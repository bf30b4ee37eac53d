"""Reads any frame of the footage for `vid2vid label`, as the clips would show it.

The clips leave out some frames, and most of those of a long video.
"""

from functools import cached_property
from pathlib import Path

import numpy as np
from jaxtyping import UInt8

from pipeline import params, paths
from pipeline.io.video import Video
from pipeline.preprocessing.clips import raw_files, trimming
from pipeline.preprocessing.clips.clip_writer import fit_to_clip
from pipeline.preprocessing.clips.sources import SourceFrame, SourceSequence, find_sequences, image_files
from pipeline.vision.boxes import Box


class FootageFrames:
    """The frames of all sequences, one after another."""

    def __init__(self, source: params.Videos | params.Frames, clips: params.Clips) -> None:
        path = paths.raw(source.path)
        self.clips = clips
        sequences = find_sequences(source, raw_files.names(path))
        self.sequences = [_SequenceReader(sequence, raw_files.root(path)) for sequence in sequences]
        self.starts = np.cumsum([0, *map(len, self.sequences)]).tolist()

    def __len__(self) -> int:
        return int(self.starts[-1])

    def __getitem__(self, number: int) -> UInt8[np.ndarray, "h w 3"]:
        n = int(np.searchsorted(self.starts, number, side="right")) - 1
        reader = self.sequences[n]
        return fit_to_clip(SourceFrame(reader.frame(number - self.starts[n])), self.clips, reader.sequence.name).rgb


class _SequenceReader:
    def __init__(self, sequence: SourceSequence, root: Path) -> None:
        self.sequence, self.root = sequence, root
        self.video = Video(root / sequence.files[0]) if sequence.kind == "videos" else None

    def __len__(self) -> int:
        return len(self.sequence.files if self.video is None else self.video)

    def frame(self, t: int) -> UInt8[np.ndarray, "h w 3"]:
        if self.sequence.parameters.get("cut_bars"):
            return next(trimming.crop_frames([self._uncropped_frame(t)], self._picture))
        return self._uncropped_frame(t)

    def _uncropped_frame(self, t: int) -> UInt8[np.ndarray, "h w 3"]:
        if self.video is not None:
            return next(self.video.read(range(t, t + 1)))
        files, pages = self.sequence.files, self.sequence.parameters.get("pages", ())
        return next(image_files.read_images(self.root, files[t : t + 1], pages[t : t + 1]))

    @cached_property
    def _picture(self) -> Box:
        """A few frames are enough to find the bars."""
        return trimming.find(map(self._uncropped_frame, range(0, len(self), len(self) // 12 + 1))).picture
