"""The weights and networks that the dataset of a person needs beyond those of the pipeline."""

from pipeline import params
from pipeline.applications import Needs

OUTLINE = "vid2vid_apps.person.figure.outline"
"""The module that runs SAM 2. It is imported by its name, like a backend.
So PyTorch and the device only count in the keys of datasets that use it."""


def needs(source: params.Videos) -> Needs:
    if source.real_pixels:
        return Needs(["sam2.1-hiera-tiny", "mediapipe-*"], {"clips": OUTLINE})
    return Needs(["mediapipe-*"])
