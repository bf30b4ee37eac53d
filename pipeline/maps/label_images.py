"""Finds the class and the object of each pixel in a label image, which has ids, colours, or both in its channels."""

from dataclasses import dataclass

import cv2
import numpy as np

from pipeline import params
from pipeline.errors import InputError
from pipeline.io.annotations.label_files import ADVICE, BLACK, RULE
from pipeline.io.annotations.packed_labels import LARGEST, NO_OBJECT, SMALL_IDS, guess_divisor, unpack
from pipeline.io.annotations.street_palettes import street_ids
from pipeline.io.palettes import VOID, Palette
from pipeline.io.plausibility import LEAST_ROAD, share_at_bottom
from pipeline.maps.label_runs import Runs, coarse

UNNAMED = "that you have given"
"""The name of a palette that is a dictionary. It has no colours."""


@dataclass(frozen=True)
class DecodedLabels:
    """The arrays have an entry for each of `runs.values`."""

    runs: Runs
    ids: np.ndarray
    """Those of the palette, or VOID. They are not checked."""
    objects: np.ndarray | None = None
    """A number for each object, and 0 elsewhere."""
    channel: int | None = None
    """The channel that has the classes, if the others have objects or nothing."""
    are_colours: bool = False

    def painted(self) -> np.ndarray:
        """Returns the map of `ids`, which have to fit into 8 bits."""
        return self.runs.paint(self.ids.astype(np.uint8))


def decode(
    image: np.ndarray, palette: Palette, what: str, channel: int | None = None, may_be_mask: bool = True
) -> DecodedLabels:
    """`image` is `h w c`. `channel`: the one that had the classes in earlier frames.

    `may_be_mask`: in an image of 0 and 255, the latter is the second of two classes, and not void.
    """
    if image.shape[2] == 1:
        runs = whole_runs(image[..., 0], what)
        return _of_ids(runs, runs.values.astype(np.int64), palette, may_be_mask)
    if image.shape[2] not in (3, 4):
        raise InputError(f"{what} has {image.shape[2]} channels: give only that of the classes, such as image[..., 0]")
    runs, colours = _colour_runs(image, what)
    if channel is None:
        id_of = {BLACK: VOID} | {class_.colour: class_.id for class_ in reversed(palette.classes)}
        for ordered in (colours[:, :3], colours[:, 2::-1]):  # OpenCV's order is BGR
            ids = [id_of.get(colour) for colour in map(tuple, ordered.tolist())]
            if None not in ids and palette.name != UNNAMED:
                return DecodedLabels(runs, np.array(ids), are_colours=True)
        if not np.ptp(colours[:, :3], axis=1).any():
            return _of_ids(runs, colours[:, 0], palette, may_be_mask)
        if (channel := _channel_of_classes(runs, colours, palette, what)) is None:
            unknown = min({*map(tuple, colours[:, :3].tolist())} - id_of.keys())
            raise InputError(
                f"{what}: {RULE}, but its colour {unknown} is not in the palette {palette.name}, "
                f"and no single channel has its ids: {ADVICE}"
            )
    has_opaque_alpha = channel != 3 and np.isin(colours[:, 3], (VOID, LARGEST)).all()
    others = np.delete(colours[:, : 3 if has_opaque_alpha else 4], channel, axis=1)
    numbers = others @ (max(256, others.max() + 1) ** np.arange(others.shape[1]))
    ids = np.where(colours[:, channel] == LARGEST, VOID, colours[:, channel])
    return DecodedLabels(runs, ids, np.where(numbers > 0, numbers * 256 + ids, 0) if numbers.any() else None, channel)


def whole_runs(image: np.ndarray, what: str) -> Runs:
    runs = Runs.of(image)
    if image.dtype.kind == "f" and len(wrong := runs.values[runs.values % 1 != 0]):
        raise InputError(f"{what} has the value {wrong[0]:g}, but ids are whole numbers: do not normalize or blur them")
    return runs


def _of_ids(runs: Runs, values: np.ndarray, palette: Palette, may_be_mask: bool) -> DecodedLabels:
    values = np.where(np.isin(values, (-1, LARGEST, 2**32 - 1)), VOID, values)
    known, packing = {*palette.names(), *palette.void, VOID}, None
    if large := values[values > VOID].tolist():
        packing = guess_divisor(large, {*values[(values > 0) & (values < VOID)].tolist()})
    elif (may_be_mask and len(palette.classes) == 2) and (
        values.tolist() == [0, VOID] or (palette.name == "object" and not known.issuperset(values.tolist()))
    ):
        packing = params.Packing(classes="mask")
    if packing:
        ids, numbers = unpack(values[:, None], False, packing)
        if known.issuperset(ids.tolist()):
            return DecodedLabels(runs, ids, np.where(numbers == NO_OBJECT, 0, numbers))
    return DecodedLabels(runs, values)


def _colour_runs(image: np.ndarray, what: str) -> tuple[Runs, np.ndarray]:
    """Also returns the four channels of each distinct value. A missing alpha is opaque."""
    if image.dtype not in (np.uint8, np.uint16):
        whole = np.where(image == -1, VOID, image.clip(0, LARGEST)).astype(np.uint16)
        if len(wrong := image[(whole != image) & (image != -1)]):
            raise InputError(f"{what} has the value {wrong[0]:g}, but its channels need integers from 0 to {LARGEST}")
        image = whole
    image = np.ascontiguousarray(image)
    pixels = image if image.shape[2] == 4 else cv2.cvtColor(image, cv2.COLOR_RGB2RGBA)
    runs = Runs.of(pixels.view(f"u{4 * image.itemsize}")[..., 0])
    return runs, runs.values.view(image.dtype).reshape(-1, 4).astype(np.int64)


def road_share(label: np.ndarray, palette: Palette) -> float:
    return share_at_bottom(label, street_ids(palette)["road"])


def _channel_of_classes(runs: Runs, colours: np.ndarray, palette: Palette, what: str) -> int | None:
    """Numbers of objects can look like ids. But areas such as the sky have no number, and roads are at the bottom."""
    ids, ranks = {*palette.names(), *palette.void, VOID, LARGEST}, {}
    used = [n for n in range(4) if not np.isin(colours[:, n], (0, VOID, LARGEST)).all()]
    for n in used:
        values, others = {*colours[:, n].tolist()}, colours[:, [other for other in used if other != n]]
        is_no_colour = max(values - {VOID, LARGEST}) < SMALL_IDS or len(used) == 1 or others.max() > VOID
        if values <= ids and is_no_colour:
            shows_road = road_share(coarse(runs.paint(colours[:, n].astype(np.uint16))), palette) >= LEAST_ROAD
            ranks[n] = np.count_nonzero(~others.any(axis=1) & (colours[:, n] > 0)), shows_road
    best = [n for n in ranks if ranks[n] == max(ranks.values())]
    if len(best) > 1:
        raise InputError(
            f"{what}: both channel {best[0]} and channel {best[1]} could have the classes: "
            f"give only that of the classes, such as image[..., {best[1]}]"
        )
    return best[0] if best else None
