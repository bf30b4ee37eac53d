"""Ids of the regions that get their own appearance, and their classes."""

from collections import Counter
from collections.abc import Iterable

import numpy as np
import pandas as pd
from jaxtyping import Int32, UInt8, UInt16


def appearance_ids(
    label: UInt8[np.ndarray, "*t h w"], instance: UInt16[np.ndarray, "*t h w"]
) -> Int32[np.ndarray, "*t h w"]:
    """Returns instance ids. Pixels without an instance, such as road and sky, get one id for each class."""
    return np.where(instance > 0, instance.astype(np.int32) + 256, label)


def appearance_classes(frames: Iterable[tuple[UInt8[np.ndarray, "h w"], UInt16[np.ndarray, "h w"]]]) -> pd.DataFrame:
    """Returns the most frequent `label` and the number of `pixels` of each appearance id.

    `frames` are the labels and instances of a video.
    """
    counts = Counter[int]()
    for label, instance in frames:
        pairs, pixels = np.unique(appearance_ids(label, instance) * 256 + label, return_counts=True)
        counts.update(dict(zip(pairs.tolist(), pixels.tolist(), strict=True)))
    rows = [(*divmod(pair, 256), pixels) for pair, pixels in counts.items()]
    table = pd.DataFrame(rows, columns=["id", "label", "pixels"])
    by_id = table.sort_values(["pixels", "label"]).groupby("id")
    return by_id.agg(label=("label", "last"), pixels=("pixels", "sum"))
