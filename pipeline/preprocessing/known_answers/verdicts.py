"""The result of a known-answer check, and what all checks share."""

import importlib
import json
from collections.abc import Callable
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Literal

import numpy as np

from pipeline import params
from pipeline.context import StageContext

FILE = "verdicts.json"
LEAST_SHARE = 0.5
"""A backend passes if it agrees with this share of the reference. The reference makes mistakes, too."""
CLEARLY_BETTER = 0.3
"""A difference of shares. Streets and people are nearly symmetric, so a mirrored output also agrees in part."""
BAD_WEIGHTS = "the weights may be untrained or for another network, or the input may be normalised wrongly"


@dataclass(frozen=True)
class Verdict:
    status: Literal["passed", "failed", "not checked"]
    reason: str
    figure: str = ""

    @property
    def details(self) -> str:
        return f"{self.figure}; {self.reason}" if self.figure else self.reason


def has_check(stage: str) -> bool:
    return Path(__file__).with_name(f"{stage}.py").is_file()


def write(p: params.Backend, context: StageContext, **folders: Any) -> None:
    """Checks the backend of `p` on a clip, and saves the verdicts. A trial calls this in place of the stage."""
    module = importlib.import_module(f"{__package__}.{params.section_name(type(p))}")
    verdicts = module.check_clip(p=p, device=context.device, **folders)
    (context.out / FILE).write_text(json.dumps([*map(asdict, verdicts)]))


def read(folder: Path) -> list[Verdict]:
    return [Verdict(**fields) for fields in json.loads((folder / FILE).read_text())]


def find_mistake(share_at: Callable[[np.ndarray], float], points: np.ndarray, size: tuple[int, ...]) -> str | None:
    """Names the mistake in coordinates that explains a backend's output clearly better than the reference.

    `points`: those of the reference, with (x, y) on the last axis. `share_at` scores the output against such points.
    `size`: width and height of the frames.
    """
    width, height = size
    mistakes = {
        "x and y seem to be swapped": points[..., ::-1],
        "the output seems to be mirrored": points * (-1, 1) + (width, 0),
        "the output seems to be upside down": points * (1, -1) + (0, height),
        "the coordinates seem to have the wrong sign": -points,
        "the coordinates seem to have half the scale": points / 2,
        "the coordinates seem to have twice the scale": points * 2,
        "the coordinates seem to be fractions of the frame instead of pixels": points / size,
    }
    shares = {cause: share_at(moved) for cause, moved in mistakes.items()}
    best = max(shares, key=shares.__getitem__)
    return best if shares[best] > max(LEAST_SHARE, share_at(points) + CLEARLY_BETTER) else None
