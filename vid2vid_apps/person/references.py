"""The real frames that the model of a person holds. Reference n + len(references) is reference n, mirrored."""

from collections.abc import Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.errors import as_input_error
from pipeline.io import arrays
from pipeline.io.images.pixels import decode_jpeg, encode_jpeg
from pipeline.runtime.progress import track
from vid2vid_apps.person.figure import skeleton
from vid2vid_apps.person.figure.screen import PERSON_FILE
from vid2vid_apps.person.figure.skeleton import Skeleton

MOST = 400
"""The largest number of references."""
GAP = 1.0
"""In seconds: the end of the training gives no references. The test frames follow it, and would only be copied."""


@dataclass(frozen=True)
class PersonReferences:
    colours: list[UInt8[np.ndarray, " _"]]
    mattes: list[UInt8[np.ndarray, " _"]]
    """Both are encoded, because few of them are needed at a time."""
    filmed: list[Skeleton]
    shadows: UInt8[np.ndarray, "n h w"]
    unusual: Float32[np.ndarray, "n bones"]
    """In levels. It is high where something hides the person."""

    @classmethod
    def from_clips(cls, clips: Sequence[Path]) -> PersonReferences | None:
        """Collects references from the folders of the training clips. None if no frame shows the whole person."""
        files = [clip / PERSON_FILE for clip in clips if (clip / PERSON_FILE).is_file()]
        frames = [
            (file, t)
            for file in files
            for t, is_whole in enumerate(arrays.reading(file).attributes["is_whole"])
            if is_whole
        ]
        if not frames:
            return None
        rate = Fraction(arrays.reading(clips[0] / "frames.zip").attributes["frames_per_second"])
        frames = frames[: max(len(frames) - round(GAP * rate), len(frames) // 2 + 1)]
        people = [
            _skeleton(arrays.reading(file)["points"][t], arrays.reading(file).attributes["heights"][t])
            for file, t in frames
        ]
        chosen = _most_different(people)
        colours, mattes, shadows, means = [], [], [], []
        for n in track(chosen, "references", len(chosen)):
            file, t = frames[n]
            rgba = arrays.reading(file)["rgba"][t]
            colours.append(encode_jpeg(rgba[..., :3]))
            mattes.append(cv2.imencode(".png", rgba[..., 3])[1])
            shadows.append(arrays.reading(file)["shadow"][t])
            means.append(people[n].colours(rgba))
        return cls(
            colours, mattes, [people[n] for n in chosen], np.stack(shadows), skeleton.unusualness(np.stack(means))
        )

    def __len__(self) -> int:
        return len(self.filmed)

    @cached_property
    def size(self) -> tuple[int, int]:
        height, width = self.picture(0).shape[:2]
        return width, height

    @cached_property
    def skeletons(self) -> list[Skeleton]:
        return [*self.filmed, *(person.mirrored(self.size[0]) for person in self.filmed)]

    def picture(self, n: int) -> UInt8[np.ndarray, "h w 4"]:
        """Returns reference n. Its colours are multiplied by the matte, which is the fourth channel."""
        with as_input_error("the references of the person are damaged: retrain the model, or export it again"):
            stored = n % len(self)  # the numbers from len(self) on are the mirrored references
            rgb, matte = decode_jpeg(self.colours[stored]), decode_jpeg(self.mattes[stored])[..., 0]
            rgba = np.dstack([rgb, matte])
        return cv2.cvtColor(rgba if n < len(self) else cv2.flip(rgba, 1), cv2.COLOR_RGBA2mRGBA)

    def save(self, file: Path) -> None:
        points = np.stack([person.points for person in self.filmed])
        values = {
            "points": np.stack([points.real, points.imag], axis=-1),
            "heights": np.array([person.height for person in self.filmed]),
        }
        values |= {f"jpeg_{n}": jpeg for n, jpeg in enumerate(self.colours)}
        values |= {f"png_{n}": png for n, png in enumerate(self.mattes)}
        np.savez_compressed(file, allow_pickle=False, shadows=self.shadows, unusual=self.unusual, **values)

    @classmethod
    def load(cls, file: Path) -> PersonReferences:
        with as_input_error(f"{file} is damaged: retrain the model, or export it again"), np.load(file) as stored:
            people = list(map(_skeleton, stored["points"], stored["heights"].tolist()))
            colours, mattes = ([stored[f"{name}_{n}"] for n in range(len(people))] for name in ("jpeg", "png"))
            return cls(colours, mattes, people, stored["shadows"], stored["unusual"])


def _skeleton(points: Float32[np.ndarray, "25 2"], height: float) -> Skeleton:
    return Skeleton(points[:, 0] + 1j * points[:, 1], height)


def _most_different(people: Sequence[Skeleton]) -> list[int]:
    """Chooses poses by farthest point sampling: it always adds the one that is least like all before."""
    poses = np.stack(
        [
            (person.points[skeleton.USED_POINTS] - person.points[skeleton.USED_POINTS].mean()) / person.height
            for person in people
        ]
    )
    chosen, to_nearest = [0], np.full(len(people), np.inf)
    while len(chosen) < min(MOST, len(people)):
        to_nearest = np.minimum(to_nearest, np.linalg.norm(poses - poses[chosen[-1]], axis=1))
        to_nearest[chosen[-1]] = -1
        chosen.append(int(to_nearest.argmax()))
    return sorted(chosen)
