"""`vid2vid export --onnx`: writes a whole model as ONNX, compares it with PyTorch, and adds a web page."""

import json
from dataclasses import replace
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np

from models.refiner import RefinedGenerator
from pipeline.errors import InputError
from pipeline.inference.examples import ExampleMaps
from pipeline.inference.frame_maker import Pace
from pipeline.inference.map_model import MapModel
from pipeline.inference.onnx import export, run_model
from pipeline.inference.segments import InferenceState
from pipeline.inference.step import LOOKS
from pipeline.io import outputs, palettes
from pipeline.io.annotations.street_palettes import street_ids
from pipeline.io.palettes import VOID
from pipeline.maps.converter import FAR_SIZE, Size
from pipeline.maps.labels import LabelConverter
from pipeline.maps.palette_choice import rivals
from pipeline.runtime.progress import notice, waiting
from pipeline.web.play import page
from pipeline.web.play.model import TrainedModel, parse_size

CHECKED_SHOTS = 4, 2
"""The number of frames before and after a cut."""
VISIBLE_MEAN = 1.0
VISIBLE_LEVELS, VISIBLE_SHARE = 16, 0.001
"""Frames differ visibly if they do by VISIBLE_MEAN levels on average, or by VISIBLE_LEVELS in this share of values."""


def write(name: str, folder: Path, *, size: str | None, palette: str, has_page: bool) -> None:
    outputs.require_new_folder("FOLDER", folder)
    asked, trained = parse_size(size), TrainedModel(name, None, "onnx")
    model, generator = trained.model, trained.generator
    assert isinstance(model, MapModel)
    about = trained.description() | {"palette": _palette_tables(model, palette)}
    example = _at_size(trained.example(), model, asked)
    with outputs.writing_folder(folder) as out:
        with waiting("converting the model to ONNX"):
            export.write(generator, example, out, about, opener=model.image_generator, has_example=has_page)
        with waiting("comparing it with PyTorch"):
            print(_compare(model, out, example))
        if has_page:
            _add_page(trained, example, out)
    print(f"{folder} is ready. Time it: python {folder / 'run_model.py'}")
    if has_page:
        print(f"Try its page: python -m http.server -b 127.0.0.1 -d {folder}, then open http://127.0.0.1:8000")


def _palette_tables(model: MapModel, palette: str) -> dict[str, Any] | None:
    """Returns what the converter makes of each given id."""
    model.map_converter(palette)  # it refuses a palette for other maps than labels
    if not model.kind.palette:
        return None
    table = LabelConverter(model.kind.palette, palette, has_instances=False, tracked_pixels=None).table
    if palette and table.remarks:
        notice(f"Classes that the model has not learned are replaced: {', '.join(table.remarks.values())}")
    unmatched = {id_: f"the class {name} (id {id_})" for id_, name in table.names.items() if id_ not in table.targets}
    targets = table.targets | dict.fromkeys((-1, 2**16 - 1), table.targets[VOID])
    name, others = Path(palette).name or table.given.name, rivals(palette, model.kind.palette)
    streets = {one: street_ids(palettes.load(one)) for one in (name, *others) if others}
    tables = {"targets": targets, "unmatched": unmatched, "streets": streets}
    return {"name": name, "has_two_classes": {*table.given.names()} == {0, 1}, **tables}


def _at_size(example: ExampleMaps, model: MapModel, size: Size | None) -> ExampleMaps:
    if size in (None, example.size):
        return example
    assert size
    has_refiner = isinstance(model.generator.network, RefinedGenerator)
    if model.training_size() and not has_refiner and min(size) >= FAR_SIZE * min(example.size):
        width, height = (round(side * min(example.size) / min(size)) for side in size)
        notice(
            f"warning: {model.name} has learned smaller frames, so these get streaks: prefer --size {width}x{height}"
        )
    convert = model.map_converter(model.kind.palette or "", lambda *_: size)
    frames = [convert(dict(zip(example.maps, maps, strict=True))) for maps in zip(*example.maps.values(), strict=True)]
    maps = {name: np.stack([one[name] for one in frames]) for name in example.maps}
    return replace(example, maps=maps, objects={})


def _compare(model: MapModel, folder: Path, example: ExampleMaps) -> str:
    """Generates a short video with a cut, in both ways. Raises InputError if the frames differ visibly."""
    exported, num_frames = run_model.Model(folder), sum(CHECKED_SHOTS)
    video = [
        dict(zip(example.maps, maps, strict=True))
        for maps in islice(zip(*example.maps.values(), strict=True), num_frames)
    ]
    if len(video) < num_frames or not any(np.ptp(values) for values in video[0].values()):
        video = [*run_model.moving_blocks(exported.about, num_frames)]
    looks = exported.about["inputs"].get("looks")
    table = {"looks": run_model.stored(folder, "looks", looks)[0].copy()} if looks else {}
    given_looks, state = {LOOKS: table["looks"]} if table else {}, InferenceState(0)
    counts = np.zeros(256)
    for t, maps in enumerate(video):
        is_cut = t == CHECKED_SHOTS[0]
        (rgb,) = model.generate_frames(iter([(maps | given_looks, is_cut)]), state, pace=Pace(is_live=True))
        exported.state = {} if is_cut else exported.state
        frame = exported.frame(**{name: export.as_input(values) for name, values in maps.items()}, **table)
        counts += np.bincount(np.abs(frame.astype(np.int16) - rgb).ravel(), minlength=256)
    shares = counts / counts.sum()
    mean = shares @ np.arange(256)
    difference = f"up to {np.flatnonzero(counts)[-1]} of 255 levels, and by {mean:.3f} on average"
    if mean > VISIBLE_MEAN or shares[VISIBLE_LEVELS:].sum() > VISIBLE_SHARE:
        raise InputError(
            f"the ONNX files of {model.name} give visibly other frames than PyTorch, by {difference}: "
            "nothing is exported, so use `vid2vid.load`"
        )
    return f"In {num_frames} frames with a cut, ONNX differs from PyTorch by {difference}"


def _add_page(trained: TrainedModel, example: ExampleMaps, folder: Path) -> None:
    """A browser gets a copy of its own if the model has a refiner, which would be too slow, or an image generator."""
    network, file = trained.generator.network, folder / "model.json"
    has_coarse = isinstance(network, RefinedGenerator) and network.coarse is not None
    if has_coarse or trained.folder.first_frames:
        if has_coarse:
            network.refiner = None
        with waiting("converting a faster copy for the page"):
            steps = export.write_steps(
                trained.generator, export.first_inputs(trained.generator, example), folder, prefix="page_"
            )
        file.write_text(json.dumps(json.loads(file.read_text()) | {"page_steps": steps}, indent=1))
    page.write(folder)
