"""Finds the bars, fades and transitions of footage. It reads the frames once, part by part."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryFile

import cv2
import numpy as np

from pipeline.context import InParts
from pipeline.errors import with_unit
from pipeline.io.images.pixels import Picture
from pipeline.preprocessing.clips import parts, transitions, trimming
from pipeline.preprocessing.clips.repeats import Repeats
from pipeline.preprocessing.clips.scene_cuts import LONG
from pipeline.preprocessing.clips.sources import Footage, SourceSequence
from pipeline.preprocessing.clips.trimming import FrameMeasures, Trim
from pipeline.runtime.frame_lists import consecutive_ranges
from pipeline.runtime.progress import notice, track, with_heartbeats
from pipeline.vision.boxes import Box
from pipeline.vision.warping import Grey

TITLE = "finding shots"
FILE = "part.npz"
PREVIEW_WIDTH, PREVIEW_HEIGHT = 160, 90
"""Grey copies of this size wait in a temporary file until the bars are known."""

ReadPictures = Callable[[range], Iterator[Picture]]
"""Yields these frames of a sequence."""


@dataclass(frozen=True)
class ShotSearch:
    read: ReadPictures
    num_frames: int
    threshold: float | None
    """None = transitions are not looked for."""
    skips_fades: bool = True
    clip_size: tuple[int, int] | None = None
    """Frozen parts are looked for at this size, because downscaling removes noise. None = that of the frames."""
    sample: Trim | None = None
    """See `FrameMeasures.trim`."""
    name: str = ""

    @classmethod
    def of(cls, sequence: SourceSequence, read: ReadPictures, num_frames: int) -> ShotSearch:
        values = sequence.parameters
        skips_fades = values.get("skip_fades", False)
        return cls(read, num_frames, values["scene_threshold"], skips_fades, name=sequence.name)

    def gaps_around(self, frames: range, *, max_repeated: float | None) -> list[range]:
        """Returns what no clip may cross in these frames and their context. A cut before frame t is `range(t, t)`."""
        seen = self._with_context(frames)
        in_clip = Repeats()  # slow motion can exceed DRIFT with its context, and still be frozen within the clip

        def read(_: range) -> Iterator[Picture]:
            for t, rgb in zip(seen, self.read(seen), strict=True):
                if t in frames:
                    in_clip.add(self._at_clip_size(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY)))
                yield rgb

        trim, gaps = replace(self, read=read, num_frames=len(seen)).run([range(len(seen))])
        if any(seen.start + t in frames for t in trim.other_bars):
            notice(f"{self.name}: black bars stay in some clips, because others have none: {trimming.BARS_REMEDY}")
        if self.skips_fades:
            gaps += consecutive_ranges(np.flatnonzero(~trim.kept).tolist())
        if max_repeated is not None:
            frozen = set(trim.frozen)
            if in_clip.problem(max_repeated):
                frozen.update((frames.start - seen.start + np.flatnonzero(in_clip.frozen())).tolist())
            gaps += consecutive_ranges(sorted(frozen))
        return [range(seen.start + gap.start, seen.start + gap.stop) for gap in gaps]

    def run(self, pieces: list[range], in_parts: InParts | None = None) -> tuple[Trim, list[range]]:
        """Returns the bars and fades, and the transitions. `pieces` are the parts of the sequence."""
        results: Iterable[tuple[FrameMeasures, list[range]]]
        if len(pieces) == 1:
            results = [self._search(pieces[0], TITLE if self.num_frames > LONG else "")]
        elif in_parts:
            results = map(_load, with_heartbeats(in_parts(TITLE, [partial(self._save, part) for part in pieces])))
        else:
            results = map(self._search, track(pieces, TITLE, len(pieces)))
        found: list[range] = []

        def measures_of_parts() -> Iterator[FrameMeasures]:
            for measures, of_part in results:
                found.extend(of_part)
                yield measures

        return FrameMeasures.join(measures_of_parts()).trim(self.sample), _join_overlapping(found)

    def _search(self, part: range, title: str = "") -> tuple[FrameMeasures, list[range]]:
        seen = self._with_context(part)
        repeats = Repeats()
        with TemporaryFile() as file:

            def own_frames() -> Iterator[tuple[Grey, Grey]]:
                for t, rgb in zip(seen, track(self.read(seen), title, len(seen)), strict=True):
                    grey = cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY)
                    preview = _downscale(grey, PREVIEW_WIDTH, PREVIEW_HEIGHT)
                    file.write(preview.tobytes())
                    if t in part:
                        repeats.add(self._at_clip_size(grey))
                        yield grey, preview

            measures = FrameMeasures.of(own_frames())
            measures = replace(measures, frozen=repeats.frozen())
            if not self.threshold:
                return measures, []
            crop, found = _in_preview(measures.picture(), measures.whole), []
            for window in parts.divide(part):  # a video that allows no jumps is one long part
                frames = self._with_context(window)
                file.seek((frames.start - seen.start) * PREVIEW_WIDTH * PREVIEW_HEIGHT)
                previews = (np.frombuffer(file.read(PREVIEW_WIDTH * PREVIEW_HEIGHT), np.uint8) for _ in frames)
                greys = [transitions.shrink(one.reshape(PREVIEW_HEIGHT, PREVIEW_WIDTH)[crop]) for one in previews]
                for mixed in with_heartbeats(transitions.find(greys, self.threshold)):
                    start, stop = frames.start + mixed.start, frames.start + mixed.stop
                    if start < window.stop and stop >= window.start:
                        found.append(range(start, stop))
        return measures, found

    def _at_clip_size(self, grey: Grey) -> Grey:
        return _downscale(grey, *self.clip_size) if self.clip_size else grey

    def _with_context(self, part: range) -> range:
        return range(max(0, part.start - transitions.CONTEXT), min(self.num_frames, part.stop + transitions.CONTEXT))

    def _save(self, part: range, out: Path) -> None:
        measures, found = self._search(part)
        np.savez_compressed(out / FILE, **vars(measures), transitions=[(one.start, one.stop) for one in found])


def _load(folder: Path) -> tuple[FrameMeasures, list[range]]:
    with np.load(folder / FILE) as file:
        arrays = dict(file)
    found = [range(*ends) for ends in arrays.pop("transitions").tolist()]
    return FrameMeasures(**arrays), found


def _downscale(grey: Grey, width: int, height: int) -> Grey:
    """Halves the image first, which is several times as fast as averaging by another factor."""
    while grey.shape[1] >= 2 * width and grey.shape[0] >= 2 * height:
        grey = cv2.resize(grey, (grey.shape[1] // 2, grey.shape[0] // 2), interpolation=cv2.INTER_AREA)
    return cv2.resize(grey, (width, height), interpolation=cv2.INTER_AREA)


def _in_preview(picture: Box, whole: Box) -> tuple[slice, slice]:
    rows = trimming.without_bars(picture.top, picture.height, whole.height, PREVIEW_HEIGHT)
    return rows, trimming.without_bars(picture.left, picture.width, whole.width, PREVIEW_WIDTH)


def _join_overlapping(found: list[range]) -> list[range]:
    """Two parts may both find the transition at their border."""
    joined: list[range] = []
    for mixed in sorted(found, key=lambda mixed: (mixed.start, mixed.stop)):
        if joined and mixed.start <= joined[-1].stop:
            joined[-1] = range(joined[-1].start, max(joined[-1].stop, mixed.stop))
        else:
            joined.append(mixed)
    return joined


def is_asked_for(sequence: SourceSequence) -> bool:
    """Returns whether the parameters of a sequence need the results of this search."""
    values = sequence.parameters
    return bool(values["scene_threshold"] or values.get("cut_bars") or values.get("skip_fades"))


def apply_transitions(footage: Footage, sequence: SourceSequence, found: Sequence[range]) -> Footage:
    """Ends a shot at each transition, and leaves out its frames. `found` counts the frames of the whole sequence."""
    numbers = np.array(footage.numbers or range(footage.num_frames))
    kept = np.ones(len(numbers), bool)
    cuts, gradual = set(footage.shots), []
    for mixed in found:
        start, stop = np.searchsorted(numbers, [mixed.start, mixed.stop]).tolist()
        cuts.add(stop)
        kept[start:stop] = False
        if start < stop:
            gradual.append(range(numbers[start], numbers[stop - 1] + 1))
    footage = replace(footage, shots=tuple(sorted(cuts - {0, len(numbers)})))
    if not gradual or not kept.any():
        return footage
    notice(
        f"{sequence.name}: leaving out {with_unit(len(gradual), 'transition')} between shots "
        f"({with_unit(int((~kept).sum()), 'frame')}); source.scene_threshold: null turns the search off"
    )
    return replace(trimming.keep_frames(footage, kept), transitions=gradual)
