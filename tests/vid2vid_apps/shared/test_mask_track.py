"""Which mask a frame follows, and what is stored.

A stand-in for the tracker moves the mask by one pixel in each frame.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import islice
from pathlib import Path

import numpy as np
import pytest

from pipeline.io.store import Store
from pipeline.vision.boxes import Box
from vid2vid_apps.shared.shots import CHUNK, LOST, Shot
from vid2vid_apps.shared.tracking import mask_track
from vid2vid_apps.shared.tracking.coarse_mask import CoarseMask
from vid2vid_apps.shared.tracking.mask_track import MaskTrack

HEIGHT, WIDTH = 8, 80
EMPTY = np.zeros((HEIGHT, WIDTH), np.uint8)


def dot(t: int, row: int = 0) -> np.ndarray:
    mask = EMPTY.copy()
    mask[row, t] = 255
    return mask


def read(frames: range) -> Iterator[np.ndarray]:
    """Each pixel has the number of its frame."""
    return (np.full((HEIGHT, WIDTH, 3), t, np.uint8) for t in frames)


SHOT = Shot(range(10, 21), read)


class Trackers:
    """Starts the stand-ins, and notes which frames they have seen."""

    def __init__(self) -> None:
        self.seen: list[int] = []
        self.hidden: set[int] = set()

    def __call__(self, rgb: np.ndarray, pixels: np.ndarray, device: str) -> StandIn:
        return StandIn(self, row=int(np.argwhere(pixels)[0, 0]))


class StandIn:
    """Answers one frame late, as the real one does while a thing is lost."""

    def __init__(self, trackers: Trackers, row: int) -> None:
        self.trackers, self.row = trackers, row
        self.due: list[CoarseMask] = []

    def step(self, rgb: np.ndarray) -> list[CoarseMask]:
        t = int(rgb[0, 0, 0])
        self.trackers.seen.append(t)
        visible = CoarseMask.from_logits(Box(t, self.row, 1, 1), np.ones((1, 1)), 0.9)
        due, self.due = self.due, [CoarseMask.absent(0.25) if t in self.trackers.hidden else visible]
        return due

    def finish(self) -> list[CoarseMask]:
        return self.due


@pytest.fixture(autouse=True)
def trackers(monkeypatch: pytest.MonkeyPatch) -> Trackers:
    made = Trackers()
    monkeypatch.setattr(mask_track, "start_tracker", made)
    return made


def rows(masks: dict[int, np.ndarray], shot: Shot = SHOT, *, still: bool = False) -> str:
    """The row of the thing in each frame, which tells whose mask it follows."""
    followed = MaskTrack(masks, shot, still=still)
    assert sorted(followed.follow()) == list(shot.frames)
    return "".join(str(followed.mask(t).any(axis=1).argmax()) if followed.mask(t).any() else "." for t in shot.frames)


def test_each_frame_follows_the_nearer_mask() -> None:
    assert rows({12: dot(12, 1), 18: dot(18, 2)}) == "11111122222"


def test_a_still_thing_has_its_nearest_mask_without_following(trackers: Trackers) -> None:
    assert rows({10: dot(0, 1), 13: EMPTY, 18: dot(0, 2)}, still=True) == "11....22222"
    assert not trackers.seen


def test_a_surely_followed_thing_stays_up_to_an_empty_mask() -> None:
    assert rows({10: dot(10, 1), 17: EMPTY}) == "1111111...."
    assert rows({10: dot(10, 1), 14: EMPTY, 19: dot(19, 2)}) == "1111.222222"
    assert rows({14: EMPTY}) == "..........."


def test_after_a_gap_the_frames_nearer_to_an_empty_mask_are_empty_and_unsure(trackers: Trackers) -> None:
    trackers.hidden = {12}
    masks = {10: dot(10, 1), 18: EMPTY}
    assert rows(masks) == "11.11......"
    followed = MaskTrack(masks, SHOT)
    assert [t for t in sorted(followed.follow()) if followed.coverage(t) < LOST] == [12, 15, 16, 17]


def test_a_soft_mask_is_the_matte_of_its_frame() -> None:
    soft = np.random.default_rng(0).integers(0, 256, EMPTY.shape, np.uint8)
    followed = MaskTrack({15: soft}, SHOT)
    assert np.array_equal(followed.matte(15, SHOT.frame(15)), soft)
    assert followed.coverage(15) == 1


def test_both_directions_take_turns() -> None:
    order = list(MaskTrack({35: dot(35)}, Shot(range(70), read)).follow())
    assert order[:3] == [35, 36, 37]
    assert order.index(34) <= CHUNK


def test_following_goes_on_after_it_was_abandoned_or_has_failed(trackers: Trackers) -> None:
    failures = [OSError("cancelled")]

    def failing(frames: range) -> Iterable[np.ndarray]:
        for t, rgb in zip(frames, read(frames), strict=True):
            if t == 17 and failures:
                raise failures.pop()
            yield rgb

    followed = MaskTrack({10: dot(10)}, replace(SHOT, read=failing))
    assert list(islice(followed.follow(), 3)) == [10, 11, 12]
    assert 12 in followed and 13 not in followed
    with pytest.raises(OSError, match="cancelled"):
        list(followed.follow())
    assert list(followed.follow()) == list(SHOT.frames)
    assert trackers.seen == list(range(11, 21))
    assert np.array_equal(followed.mask(20), dot(20))


def test_a_further_mask_follows_only_its_own_frames(trackers: Trackers, tmp_path: Path) -> None:
    shot = replace(SHOT, store=Store(tmp_path), content="footage")
    rows({10: dot(10, 1)}, shot)
    trackers.seen.clear()
    assert rows({10: dot(10, 1), 18: dot(18, 2)}, replace(shot, device="cuda")) == "11111222222"
    assert sorted(trackers.seen) == [15, 16, 17, 19, 20]


def test_other_footage_is_followed_anew(trackers: Trackers, tmp_path: Path) -> None:
    for content in ("one", "one", "other"):
        rows({10: dot(10)}, replace(SHOT, store=Store(tmp_path), content=content))
    assert len(trackers.seen) == 20


def test_edited_code_follows_anew(trackers: Trackers, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    shot = replace(SHOT, store=Store(tmp_path), content="footage")
    rows({10: dot(10)}, shot)
    monkeypatch.setattr(
        "pipeline.runtime.fingerprint.edited_modules",
        lambda modules: {name: "new" for name in modules if name == mask_track.TRACKER},
    )
    rows({10: dot(10)}, shot)
    assert len(trackers.seen) == 20


def test_frames_that_a_longer_run_has_filled_in_backwards_are_not_reused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    class FindsAgain(StandIn):
        """Loses the thing in frame 12, and finds it in frame 17."""

        def step(self, rgb: np.ndarray) -> list[CoarseMask]:
            t = int(rgb[0, 0, 0])
            frames = range(t - len(self.due), t + 1)
            self.due = [*self.due, CoarseMask.absent(0.25)] if 12 <= t < 17 else []
            coverage = 0.25 if t == 17 else 0.9
            return (
                []
                if self.due
                else [CoarseMask.from_logits(Box(one, self.row, 1, 1), np.ones((1, 1)), coverage) for one in frames]
            )

    monkeypatch.setattr(
        mask_track, "start_tracker", lambda rgb, pixels, device: FindsAgain(Trackers(), int(np.argwhere(pixels)[0, 0]))
    )
    shot, both = replace(SHOT, store=Store(tmp_path), content="footage"), {10: dot(10, 1), 18: dot(18, 2)}
    assert rows({10: dot(10, 1)}, shot) == "11111111111"
    assert rows(both, shot) == rows(both)
