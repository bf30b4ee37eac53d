"""Finds or checks the palette of given labels. Only the right one shows a street: see street_palettes.py."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path

import numpy as np

from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.io.annotations.label_files import LabelImages, sample_files
from pipeline.io.annotations.street_palettes import RENDERED, STREETS, looks_like_street, named_palette, single_palette
from pipeline.io.images import read_mode
from pipeline.io.palettes import VOID, Palette
from pipeline.io.plausibility import LEAST_ROAD
from pipeline.maps import label_images
from pipeline.maps.label_runs import coarse
from pipeline.runtime.progress import notice

RENDERED_PARTS = range(13, 21)
"""The ids of road markings, windows, wheels and other parts in the palette RENDERED."""
VERSIONS = ("carla", "carla_ue5", "carla_old"), ("cityscapes", "cityscapes_train")
SAMPLED_FILES = 6


class LabelSample:
    """A few label images of a video, which can be read with each palette of streets."""

    def __init__(self, images: Callable[[Palette], list[np.ndarray]], what: str) -> None:
        """`images` returns arrays `h w c`."""
        self._images, self.what = images, what
        self._read = cache(self._decode)

    @classmethod
    def of_files(cls, files: Sequence[Path]) -> LabelSample:
        some, decoded = sample_files(files, SAMPLED_FILES), dict[Path, np.ndarray]()

        def images(palette: Palette) -> list[np.ndarray]:
            reader = LabelImages(sample_files(files), palette)
            for file in (file for file in some if file not in decoded or read_mode(file) == "P"):
                decoded[file] = np.atleast_3d(coarse(reader.decode(file))).copy()
            return [*decoded.values()]

        return cls(images, str(files[0].parent))

    def labels(self, name: str) -> list[np.ndarray]:
        """Returns none if the images have other ids or colours than this palette."""
        return self._read(name)[0]

    def has_colours(self, name: str) -> bool:
        return self._read(name)[1]

    def shows_street(self, name: str) -> bool:
        return self.has_colours(name) or looks_like_street(self.labels(name), palettes.load(name))

    def shows_road(self, name: str) -> bool:
        shares = [label_images.road_share(label, palettes.load(name)) for label in self.labels(name)]
        return self.shows_street(name) and np.mean(shares).item() >= LEAST_ROAD

    def palette(self, name: str) -> Palette:
        return named_palette(name, self.labels(name) if name == "carla_old" else [])

    def _decode(self, name: str) -> tuple[list[np.ndarray], bool]:
        palette = palettes.load(name)
        with suppress(InputError):
            decoded = [label_images.decode(image, palette, self.what) for image in self._images(palette)]
            ids = {id_ for one in decoded for id_ in one.ids.tolist()}
            if ids <= {*palette.names(), *palette.void, VOID}:
                are_colours = all(one.are_colours for one in decoded) and bool(ids - {0, VOID})
                return [one.painted() for one in decoded], are_colours
        return [], False


def rivals(name: str, own: Palette) -> Sequence[str]:
    """Returns the palettes that users confuse with the named one, or without a name, with the model's `own`."""
    if name == own.name or (name or own.name) not in (*STREETS, RENDERED):
        return ()
    return next((names for names in VERSIONS if name in names), ()) if name else STREETS


def require_fitting(sample: LabelSample, name: str, own: Palette, option: str) -> None:
    """Raises InputError if another palette fits clearly better than the named one, or else than the model's `own`.

    `option` formats a name as the user gives it.
    """
    assumed, others = name or own.name, rivals(name, own)
    if not others or sample.shows_street(assumed):
        return
    if better := next((other for other in others if sample.shows_road(other)), None):
        keep = "" if name else f", or confirm the model's with {option.format(own.name)}"
        raise InputError(
            f"{sample.what}: the labels show a street in the palette {better}, but none in {assumed}: "
            f"use {option.format(better)}{keep}"
        )


def better_palette(sample: LabelSample, name: str) -> str | None:
    """Returns the palette in which the labels look like a street, if they do not in the palette `name`.

    Raises InputError if there are several.
    """
    if name not in (*STREETS, RENDERED) or sample.shows_street(name):
        return None
    streets = [other for other in STREETS if other != name and sample.shows_street(other)]
    if name == RENDERED and not streets and not sample.labels(name) and any(map(sample.labels, STREETS)):
        raise InputError(
            f"{sample.what}: the labels do not have the ids of the model, and show no street in a built-in "
            "palette: name their palette or their list of classes with --palette"
        )
    # The palettes of Cityscapes and CARLA agree on what a colour means, so any of them will do.
    return next(filter(sample.has_colours, streets), None) or single_palette(streets, Path(sample.what))


def choose_palette(sample: LabelSample, own: Palette, chosen: str) -> Palette:
    """Returns the palette of `synthesize --maps`: the `chosen` one, one that fits better, or the model's `own`."""
    if chosen:
        require_fitting(sample, chosen, own, "--palette {}")
        return own if chosen == own.name else sample.palette(chosen)
    if better := better_palette(sample, own.name):
        notice(
            f"The labels have the ids of {better}, and are converted to those of the model; "
            f"--palette {own.name} keeps them"
        )
        return sample.palette(better)
    has_parts = own.name == RENDERED and any(np.isin(label, RENDERED_PARTS).any() for label in sample.labels(RENDERED))
    if has_parts and (other := next(filter(sample.shows_street, STREETS), None)):
        raise InputError(
            f"{sample.what}: the labels fit both {own.name} and {other}, which give their ids other meanings: "
            f"add --palette {other} or --palette {own.name}"
        )
    if own.name in (*STREETS, RENDERED) and sample.labels(own.name) and not sample.shows_street(own.name):
        raise InputError(
            f"{sample.what}: the labels show no street in {own.name} or in another built-in palette: "
            f"name their palette or their list of classes with --palette, or confirm with --palette {own.name}"
        )
    return own
