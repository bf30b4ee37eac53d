"""Says which frame of a fake video belongs to which real frame, and to which region of it."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Literal

import numpy as np
from jaxtyping import Integer
from PIL import Image

from pipeline.commands.score.scored_files import ScoredVideo, match_names
from pipeline.errors import InputError
from pipeline.io.images.pixels import Picture
from pipeline.vision.fitting import fit_picture

Fit = Literal["crop", "squeeze", "middle", "corner"]
FITS: dict[Fit, str] = {
    "crop": "the largest middle part of its shape",
    "squeeze": "the whole real frame",
    "middle": "the middle part of its size",
    "corner": "the upper left part of its size",
}
"""What a fake frame shows of the real one."""
RULES = ("name", "number", "time", "length")
"""By what frames can be paired: see `Pair.step` and `Pair.real_numbers`."""

SAME_RATE = 0.005
"""30 and 29.97 frames per second count as equal."""
ROUNDING = 0.5 - 1e-6
"""Of two frames that are equally near, the earlier one counts, as when a video is converted to another rate."""

Numbers = Integer[np.ndarray, "..."]


@dataclass(frozen=True)
class Pairing:
    """The fake frame t belongs to the real frame `offset + step * t`, rounded."""

    by: str
    """One of RULES, which give the step, or the step itself as text."""
    offset: float = 0.0
    fit: Fit = "crop"
    given: int = 0
    """So many fake frames at the start are not compared."""

    def options(self) -> dict[str, str]:
        """Returns the options of `vid2vid score` that choose it."""
        return {"--pair-by": self.by, "--offset": f"{self.offset:g}", "--fit": self.fit}


@dataclass(frozen=True)
class Pair:
    """A real video, and one to compare with it."""

    name: str
    real: ScoredVideo
    fake: ScoredVideo

    def sorted_like_real(self) -> Pair:
        """Returns the pair with the fake images in the order of their real namesakes, which a suffix may change."""
        order = sorted(self._real_numbers_by_name, key=self._real_numbers_by_name.__getitem__)
        if order == sorted(order):
            return self
        files = tuple(self.fake.files[t] for t in order)
        return replace(self, fake=replace(self.fake, files=files, num_frames=len(files)))

    @property
    def usual_rule(self) -> str:
        """The default of --pair-by: images by their names, and videos by time, unless they have as many frames."""
        if self.real.frame_names and self.fake.frame_names and self._real_numbers_by_name:
            return "name"
        has_rates = self.real.frames_per_second and self.fake.frames_per_second
        is_resampled = has_rates and abs(self.step("time") - 1) > SAME_RATE
        return "time" if is_resampled and self.real.num_frames != self.fake.num_frames else "number"

    def fits(self, default: Fit) -> list[Fit]:
        """Returns the fits that are possible, and that differ. The default comes first."""
        boxes: dict[object, Fit] = {}
        for fit in (default, *FITS):
            if all(side <= whole for side, whole in zip(self.real_size(fit), self.real.size, strict=True)):
                boxes.setdefault((self.real_size(fit), fit == "corner" and self.real.size != self.fake.size), fit)
        return list(boxes.values())

    def step(self, by: str) -> float:
        """Returns the number of real frames from one fake frame to the next."""
        if by == "time":
            if not (self.real.frames_per_second and self.fake.frames_per_second):
                raise InputError(
                    f"--pair-by time: the images of {self.name} have no frame rate: give a step, such as 2"
                )
            return float(self.real.frames_per_second / self.fake.frames_per_second)
        if by == "length":
            return max(1, self.real.num_frames - 1) / max(1, self.fake.num_frames - 1)
        return 1.0 if by in RULES else float(by)

    def real_numbers(self, by: str, offsets: np.ndarray, fake: Numbers) -> Numbers:
        """Returns the real frame of each fake one, or -1 if it has none. The two arrays are broadcast.

        Of a faster fake video, only the frame that is nearest to each real one counts.
        """
        step = self.step(by)
        position = step * fake
        if by == "name":
            position = np.array([self._real_numbers_by_name.get(t, np.nan) for t in fake])
        real = np.floor(offsets + position + ROUNDING)
        is_used = (real >= 0) & (real < self.real.num_frames)
        if step < 1:
            is_used &= np.floor((real - offsets) / step + ROUNDING) == fake
        return np.where(is_used, real, -1).astype(int)

    def numbers(self, pairing: Pairing) -> tuple[Numbers, Numbers]:
        """Returns the real frames that are compared, and their fake ones."""
        fake = np.arange(pairing.given, self.fake.num_frames)
        if not len(fake):
            raise InputError(f"--given-frames {pairing.given}: {self.name} has only {self.fake.num_frames} frames")
        real = self.real_numbers(pairing.by, np.array(pairing.offset), fake)
        if real.max() < 0:
            raise InputError(
                f"{self.name}: with --pair-by {pairing.by} --offset {pairing.offset:g}, no frames belong together"
            )
        return real[real >= 0], fake[real >= 0]

    def real_size(self, fit: Fit) -> tuple[int, int]:
        """Returns the width and height of the region of a real frame that is compared."""
        (width, height), (fake_width, fake_height) = self.real.size, self.fake.size
        if fit == "crop":
            wider = fake_width / fake_height / (width / height)
            return round(width * min(wider, 1)), round(height / max(wider, 1))
        return self.real.size if fit == "squeeze" else self.fake.size

    def real_region(self, rgb: Picture, fit: Fit) -> Picture:
        width, height = self.real_size(fit)
        if (width, height) == self.real.size:
            return rgb
        if fit == "crop":
            return fit_picture(rgb, width, height)  # only cuts off, as the stage clips does
        top, left = ((len(rgb) - height) // 2, (rgb.shape[1] - width) // 2) if fit == "middle" else (0, 0)
        return np.ascontiguousarray(rgb[top : top + height, left : left + width])

    def real_frames(self, pairing: Pairing) -> Iterator[Picture]:
        return (self.real_region(rgb, pairing.fit) for rgb in frames_at(self.real, self.numbers(pairing)[0]))

    def fake_frames(self, pairing: Pairing) -> Iterator[Picture]:
        """Yields the partners of `real_frames`, scaled to their size."""
        size = self.real_size(pairing.fit)
        for rgb in frames_at(self.fake, self.numbers(pairing)[1]):
            yield rgb if size == self.fake.size else np.array(Image.fromarray(rgb).resize(size))

    @cached_property
    def _real_numbers_by_name(self) -> dict[int, int]:
        """The number of the real image that has the name of each fake one."""
        reals, fakes = ({name: t for t, name in enumerate(side.frame_names)} for side in (self.real, self.fake))
        return {fakes[fake]: reals[real] for real, fake in match_names(reals, fakes).items()} if reals and fakes else {}


def frames_at(video: ScoredVideo, numbers: Numbers) -> Iterator[Picture]:
    """Yields the frames with these ascending numbers."""
    wanted, last = set(numbers.tolist()), numbers.max()
    for t, rgb in enumerate(video.frames()):
        if t in wanted:
            yield rgb
        if t == last:
            return
