"""Loads and saves palettes as YAML files: the built-in ones in this folder, or one given by its path."""

import json
from dataclasses import asdict
from pathlib import Path

from pydantic import ValidationError

from pipeline import paths
from pipeline.errors import InputError
from pipeline.io import outputs
from pipeline.io.palettes.palette import Palette
from pipeline.params import yaml_file
from pipeline.runtime.text import read_text


def load(name: str) -> Palette:
    """Loads a built-in palette by its name, or a .yaml file by its path."""
    path = paths.raw(name) if name.lower().endswith((".yaml", ".yml")) else Path(__file__).parent / f"{name}.yaml"
    if not path.is_file():
        built_in = ", ".join(sorted(p.stem for p in Path(__file__).parent.glob("*.yaml")))
        raise InputError(
            f"palette {name}: there is no such palette; built in are {built_in}, or give the path of a .yaml file"
        )
    written = yaml_file.values(read_text(path), path)
    if path.parent == Path(__file__).parent and "extends" in written:
        base = load(written["extends"])
        written = {"classes": [*base.classes, *written["classes"]], "void": base.void}
    if not isinstance(written, dict) or written.keys() != {"classes", "void"}:
        raise InputError(f"{path}: a palette has the keys classes and void")
    try:
        palette = Palette(path.stem, **written)
    except ValidationError as error:
        first = error.errors()[0]
        raise InputError(f"{path}: {'.'.join(map(str, first['loc']))}: {first['msg']}") from None
    ids = [*(c.id for c in palette.classes), *palette.void]
    if twice := [id_ for id_ in ids if ids.count(id_) > 1]:
        raise InputError(f"{path}: id {twice[0]} is there twice; each id belongs to one class or to void")
    if not palette.learned:
        raise InputError(f"{path}: learned is false for all classes: a segmentation model would have none to predict")
    return palette


def is_built_in(palette: Palette) -> bool:
    return Path(__file__).with_name(f"{palette.name}.yaml").is_file() and load(palette.name) == palette


def save(palette: Palette, path: Path) -> None:
    """Writes a class on each line. ruamel.yaml would write other bytes, and so change the hash of a saved palette."""
    lines = [f"  - {json.dumps(asdict(c), ensure_ascii=False)}\n" for c in palette.classes]  # JSON is YAML, too
    with outputs.replacing(path) as file:
        file.write_text(f"classes:\n{''.join(lines)}void: {list(palette.void)}\n", encoding="utf-8")
