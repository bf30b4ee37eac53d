"""Reads what a checkpoint of a segmentation model says about itself, without the libraries of its network."""

import json
from pathlib import Path
from typing import Any

from safetensors import safe_open

from pipeline.errors import as_input_error
from pipeline.io.palettes import Palette

METADATA_KEY = "deeplabv3"
"""The only metadata key of a checkpoint. safetensors writes several keys in random order, so equal networks would give
different files."""


def read_metadata(checkpoint: Path) -> dict[str, Any]:
    with (
        as_input_error(f"{checkpoint} is not a checkpoint of the stage segmentation_model"),
        safe_open(checkpoint, framework="pt") as file,
    ):
        return dict(json.loads(file.metadata()[METADATA_KEY]))


def read_palette(checkpoint: Path) -> Palette:
    return Palette(**read_metadata(checkpoint)["palette"])
