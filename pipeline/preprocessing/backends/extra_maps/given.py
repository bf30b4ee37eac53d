"""The maps beside the footage, or the exact depth of the rendered streets."""

from dataclasses import replace
from pathlib import Path

from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.params.extra_maps import INPUT
from pipeline.preprocessing.backends.extra_maps import WholeClip
from pipeline.preprocessing.clips.given_maps import GivenMap


def build(
    clips: Path,
    given: GivenMap,
    named: str | None = None,
    smooth: bool = False,
    bicubic: bool = False,
    clip_stuck: bool = False,
    layer: str | None = None,
    direct: bool = False,
    as_shown: bool = False,
) -> WholeClip:
    """Returns the given maps of the clip, in the size of its frames.

    `named`: the suffix or folder of the files, if it is not the name of the map. The planner looks for them.

    `smooth`: average pixels when scaling, which keeps thin lines. Otherwise, no new value is invented.

    `bicubic`: with `smooth`, upscale by bicubic interpolation, which is sharper than bilinear.

    `clip_stuck`: clip a few stuck pixels of 16-bit frames, so that they do not widen the range.

    `layer`: the layer, part or channel of EXR files. By default, the name of the map chooses it.

    `direct`: with `smooth`, scale in one step, as inference does. Otherwise, maps first get the size of the footage.
    A dataset has true, unless it says otherwise.

    `as_shown`: read colour videos and images as `read_video` does: with 8 bits, HDR as SDR, and transparency as black.
    """
    try:
        return replace(given, layer=layer, as_shown=as_shown).read_for_clip(
            arrays.reading(clips / "frames.zip"), smooth=smooth, bicubic=bicubic, clip_stuck=clip_stuck, direct=direct
        )
    except InputError as error:
        if given.name == INPUT:
            raise
        advice = f"to continue without it, move this map and its footage away, or remove extra_maps.{given.name}"
        raise InputError(f"{error}; {advice}") from None
