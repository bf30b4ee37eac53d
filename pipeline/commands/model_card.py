"""Writes what people need beside the weights of a shared model: a model card, and maps to begin with.

README.md, picture.jpg   the card, as the Hugging Face hub shows it
example.npz              the maps with which `vid2vid play` begins
"""

import json
import re
from fractions import Fraction
from pathlib import Path

import numpy as np
import pandas as pd
from jinja2 import Environment, StrictUndefined
from PIL import Image

from models.refiner import RefinedGenerator
from pipeline import paths
from pipeline.evaluation.report.score_table import describe_left_out
from pipeline.inference import examples, provenance
from pipeline.inference.folder import CARD, CARD_PICTURE, LABELLER, ModelFolder
from pipeline.inference.loading import open_folder
from pipeline.inference.model import Model
from pipeline.inference.photograph_model import PhotographModel
from pipeline.io import arrays, manifest
from pipeline.io.exclusions import included_names
from pipeline.io.images.pixels import fitting_size, resized
from pipeline.io.split_table import read_index
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.landmarks import Landmarks
from pipeline.maps.conditions.maps import Maps
from pipeline.params import file as params_file
from pipeline.params.metrics import METRICS
from pipeline.training import collapse
from pipeline.vision import visualize

TEMPLATE = Path(__file__).with_name("model_card.md.j2")
COLUMNS = 4
"""Number of frames in the picture."""


def write(dataset: str, folder: Path, licence: str | None, *, has_results: bool = True) -> None:
    """Adds the files to `folder`, which has the model of this dataset.

    Without `has_results`, the card has no picture and no scores.
    """
    if not paths.stage(dataset, "clips").is_dir():
        return
    entry = params_file.load(paths.PARAMS).entry(dataset)
    train = entry.train
    model = open_folder(ModelFolder.find(folder.absolute()).with_generator_file(train.generator.path))
    kind = model.kind
    example = examples.for_export(dataset, kind)
    if not kind.has(Landmarks):  # these are among the references
        example.save(folder)
    has_results = has_results and paths.stage(dataset, "synthesize").is_dir()
    takes_photograph = isinstance(model, PhotographModel)
    # These generated videos are made from real frames of the test clips, or from the people in them.
    takes_footage = model.generator.network.takes_reference or examples.footage_maps(dataset, kind)
    shows_test_clip = takes_footage or kind.shows_person or entry.synthesize.first_frame == "given"
    metrics = paths.stage(dataset, "evaluate") / "metrics.json"
    scores = json.loads(metrics.read_text()) if has_results and metrics.is_file() else {"vid2vid": {}, "test": {}}
    included = set(included_names(dataset, "test")).difference(scores["test"].get("left_out", ()))
    tests = read_index(paths.stage(dataset, "dataset"), "test").to_dict("records") if has_results else []
    clip = None if shows_test_clip else next((row for row in tests if row["clip"] in included), None)
    if clip:
        Image.fromarray(_picture(dataset, clip["clip"], clip["start"], model)).save(folder / CARD_PICTURE, quality=90)
    seen = manifest.clips(paths.stage(dataset, "clips"), "train")
    width, height = model.full_size or example.size
    losses = paths.losses(paths.stage(dataset, "train"))
    values = {
        "name": dataset,
        "licence": licence,
        "licence_id": licence_id(licence) if licence else licence,
        "picture": CARD_PICTURE if clip else None,
        "maps": " and ".join(kind.names()),
        "frames": sum(row["num_frames"] for row in seen),
        "seconds": sum(row["num_frames"] / float(Fraction(row["frames_per_second"])) for row in seen),
        "needs_maps": bool(kind.palette) and not (folder / LABELLER).is_file(),
        "has_generator": train.generator_steps > 0,
        "custom_file": getattr(model.generator.network, "file", Path()).name,
        "takes_reference": model.generator.network.takes_reference,
        "takes_photograph": takes_photograph,
        "width": width,
        "height": height,
        "classes": list(kind.palette.names().values()) if kind.palette else [],
        "extra_maps": [condition for condition in kind if isinstance(condition, ExtraMapCondition)],
        "metrics": [metric for metric in METRICS if scores["vid2vid"].get(metric.key) is not None],
        "scores": scores,
        "tested_on": f"{scores['test'].get('footage', 'test footage')}.{describe_left_out(scores['test'])}",
        "record": provenance.summary(provenance.read(folder)),
        "collapse": collapse.REMARK if losses.is_file() and collapse.has_collapsed(pd.read_csv(losses)) else "",
        "photographs": model.photographs(),
        "shows_person": kind.shows_person,
    }
    template = Environment(trim_blocks=True, lstrip_blocks=True, keep_trailing_newline=True, undefined=StrictUndefined)
    template.filters["text"] = _escape_markdown
    text = template.from_string(TEMPLATE.read_text(encoding="utf-8")).render(values)
    (folder / CARD).write_text(text, encoding="utf-8")


def _escape_markdown(text: object) -> str:
    """Returns text that Markdown shows as it is, also in a table. An underscore inside a word has no meaning."""
    return re.sub(r"[\\`*\[\]<>|~&$]|(?<![^\W_])_|_(?![^\W_])", r"\\\g<0>", " ".join(str(text).split()))


def licence_id(licence: str) -> str:
    """Returns the hub's id of a licence. It accepts only lower case, such as apache-2.0, and `other` for the rest."""
    return licence.lower() if re.fullmatch(r"[A-Za-z][A-Za-z0-9.+-]*", licence) else "other"


def _picture(dataset: str, name: str, start: int, model: Model) -> np.ndarray:
    """Returns maps of a test clip, with the generated frames below them."""
    generated = paths.stage(dataset, "synthesize") / name
    file = model.frames_file if (generated / model.frames_file).is_file() else "frames.zip"
    made = arrays.reading(generated / file)["rgb"]
    has_refiner = isinstance(model.generator.network, RefinedGenerator)
    size = fitting_size(made.shape[2:0:-1], 640) if model.full_size or has_refiner else made.shape[2:0:-1]
    maps = Maps.of_clip(dataset, name)
    times = np.linspace(0, len(made) - 1, COLUMNS).round().astype(int).tolist()
    rows = [[maps.picture(start + t) for t in times], [made[t] for t in times]]
    return np.concatenate(
        [visualize.side_by_side([resized(frame, size) for frame in row], gap=0)[..., :3] for row in rows]
    )
