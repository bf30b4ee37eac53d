"""The file in which a running training leaves its progress and its losses, for the Prefect UI."""

import json
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from math import ceil
from pathlib import Path
from time import monotonic
from typing import Any

import pandas as pd

from pipeline import paths
from pipeline.io import outputs
from pipeline.runtime.progress import Bar

SECONDS = 10.0
"""How often it is written and shown."""
MAX_SHARE = 0.002
"""In a long training it is written less often, so that this takes at most this share of the time."""
MAX_POINTS = 200
"""A point of a curve is the mean of successive steps."""


@dataclass
class StatusWriter:
    watch: Path | None
    bar: Bar
    due: float = 0.0

    def write(self, loss_table: Callable[[], pd.DataFrame], *, at_once: bool = False) -> None:
        """Writes the file now and then, and at the last step."""
        if self.watch and (at_once or monotonic() >= self.due or self.bar.n == self.bar.total):
            start, losses = monotonic(), loss_table().reset_index(drop=True)
            means = losses.groupby(losses.index // max(1, ceil(len(losses) / MAX_POINTS))).mean()
            status = {"step": self.bar.n, "steps": self.bar.total, "left": self.bar.format_dict["left"]}
            with suppress(OSError), outputs.replacing(paths.training_status(self.watch)) as new:
                new.write_text(json.dumps(status | {"losses": means.to_dict("list")}))
            self.due = monotonic() + max(SECONDS, (monotonic() - start) / MAX_SHARE)


def read(watch: Path) -> dict[str, Any]:
    """Returns `step`, `steps`, the time that is `left`, and `losses`; or nothing before the first step."""
    with suppress(OSError, ValueError):
        return {"losses": {}} | json.loads(paths.training_status(watch).read_text())
    return {}
