"""What the readers of Cityscapes and ApolloScape share: downloads may be copied, converted or half unpacked."""

from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import cast

import numpy as np
from PIL import Image

from pipeline import paths
from pipeline.errors import InputError, format_names
from pipeline.io.annotations.label_files import SAMPLE_SIZE, LabelImages
from pipeline.io.annotations.street_palettes import looks_like_street
from pipeline.io.palettes import VOID, Palette
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import SequenceParameters, SourceSequence, image_files


def label_coding(path: str, labels: list[str], palette: Palette, sky: int | None = None) -> SequenceParameters:
    """Returns the flags `training_ids` and `void_is_sky`, if a sample of the label images shows that they apply.

    `sky`: the published id of the sky, in a dataset that may leave it unlabelled.
    """
    files = [paths.raw(path) / file for file in labels[:: len(labels) // SAMPLE_SIZE + 1]]
    found = raw_files.read_cached(partial(_find_coding, files, palette, sky), files, [palette.name, sky])
    return cast("SequenceParameters", found)


def _find_coding(files: Iterable[Path], palette: Palette, sky: int | None) -> dict[str, bool]:
    """Training ids number the learned classes. They show by the id of the road, which fills the lowest third."""
    training_id = {palette.names()[id_]: n for n, id_ in enumerate(palette.learned)}
    converted, published, unclear, used = [], [], {}, set()
    for file in files:
        with (
            suppress(OSError, SyntaxError),
            Image.open(file) as image,
        ):  # the footage may be absent; the stage reports damage
            label = np.asarray(image if image.mode == "P" else image.convert("L"))
            if len(ids := set(np.flatnonzero(np.bincount(label.ravel())).tolist())) > 1:
                used |= ids
                if max(ids - {VOID}) > len(training_id):
                    published.append(file)
                elif np.bincount(label[2 * len(label) // 3 :].ravel()).argmax() == training_id["road"]:
                    converted.append(file)
                else:
                    unclear[file] = label
    if converted and published:
        raise InputError(f"{converted[0]} has training ids, but {published[0]} has not: unpack the labels again")
    if unclear and not (converted or published or looks_like_street([*unclear.values()], palette)):
        raise InputError(
            f"{next(iter(unclear))} shows no street, with the published ids or with training ids: "
            "unpack the published labels again, or read yours with `vid2vid new --task street --palette FILE`"
        )
    lacks_sky = sky is not None and VOID in used and (training_id["sky"] if converted else sky) not in used
    return {flag: True for flag, applies in {"training_ids": converted, "void_is_sky": lacks_sky}.items() if applies}


def label_images(sequence: SourceSequence, root: Path, new_ids: dict[int, int] | None = None) -> LabelImages:
    """Returns the reader of a sequence's labels. `new_ids`: published id -> id in the palette."""
    palette = Palette(**sequence.parameters["palette"] or {})
    if sequence.parameters.get("training_ids"):  # some converters give void the next id
        new_ids = dict(enumerate(palette.learned))
        palette = replace(palette, void=(len(new_ids), VOID))
    if new_ids and sequence.parameters.get("void_is_sky"):
        new_ids = new_ids | {VOID: next(c.id for c in palette.classes if c.name == "sky")}
        palette = replace(palette, void=tuple({*palette.void} - {VOID}))
    return LabelImages(image_files.truth_files(sequence, root, "label"), palette, new_ids)


def lacking(path: str, what: str, places: Iterable[str], archive: str) -> Iterator[str]:
    """Yields a line if files lack their counterpart. `places`: the city or record of each such file."""
    if counts := [f"{place} ({count:,})" for place, count in sorted(Counter(places).items())]:
        yield (
            f"{path} has {what} in {format_names(counts, 21)}: unpack {archive} there. "
            "To use a subset, move these files out of that folder"
        )
