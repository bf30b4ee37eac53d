"""What people need beside a model's weights when it is shared: a model card, and maps to begin with.

README.md, picture.jpg   the card, as the Hugging Face hub shows it
example.npz              the maps with which `vid2vid play` begins
"""

import json
import re
from fractions import Fraction
from pathlib import Path

import numpy as np
from jinja2 import Environment, StrictUndefined
from PIL import Image

from pipeline import paths, visualize
from pipeline.apps.place import large_frames
from pipeline.apps.place.detail.references import References
from pipeline.conditions.maps import MapKind, Maps
from pipeline.evaluation.metric_names import METRICS
from pipeline.io import arrays, manifest, outputs
from pipeline.io.images.pixels import fitting_size, resized
from pipeline.io.split_table import read_index
from pipeline.params.tasks import Task
from pipeline.trained import examples
from pipeline.trained.folder import REFERENCES

CARD = Path(__file__).with_name("model_card.md.j2")
COLUMNS = 4
"""Number of frames in the picture."""


def write(dataset: str, task: Task, kind: MapKind, folder: Path, licence: str | None) -> None:
    """Adds the files to `folder`, which has the model of this data set. Without test videos, the card has no picture and no scores."""
    example = examples.of_dataset(dataset, kind)
    if task != "portrait":  # a portrait plays the landmarks that its references have
        example.save(folder)
    if (generated := paths.stage(dataset, "synthesize")).is_dir():
        with outputs.replacing(folder / "picture.jpg") as file:
            Image.fromarray(_picture(dataset, generated)).save(file, quality=90)
    metrics = paths.stage(dataset, "evaluate") / "metrics.json"
    scores = json.loads(metrics.read_text()) if metrics.is_file() else {"vid2vid": {}}
    seen = manifest.clips(paths.stage(dataset, "clips"), "train")
    has_place = task == "maps" and (folder / REFERENCES).is_file()
    width, height = References.load(folder / REFERENCES).size if has_place else example.size
    values = {
        "name": dataset,
        "licence": licence,
        "licence_id": licence and _licence_id(licence),
        "picture": "picture.jpg" if generated.is_dir() else None,
        "maps": " and ".join(kind.names()),
        "frames": sum(row["num_frames"] for row in seen),
        "seconds": sum(row["num_frames"] / float(Fraction(row["frames_per_second"])) for row in seen),
        "width": width,
        "height": height,
        "classes": list(kind.palette.names().values()) if kind.palette else [],
        "metrics": [metric for metric in METRICS if scores["vid2vid"].get(metric.key) is not None],
        "scores": scores,
        "has_photographs": task == "portrait",
        "has_real_person": task == "cut_out" and (folder / REFERENCES).is_file(),
        "has_place": has_place,
        "has_background": task == "cut_out",
        "shows_person": kind.shows_person,
    }
    template = Environment(trim_blocks=True, lstrip_blocks=True, keep_trailing_newline=True, undefined=StrictUndefined)
    with outputs.replacing(folder / "README.md") as card:
        card.write_text(template.from_string(CARD.read_text(encoding="utf-8")).render(values), encoding="utf-8")


def of_edit(name: str, licence: str) -> str:
    """Returns the card of an edit, which has no maps or scores to show."""
    about = "An edit, made with vid2vid. It holds frames of the footage. Apply it with `vid2vid synthesize --model FOLDER --video VIDEO`."
    return f"---\nlicense: {_licence_id(licence)}\n---\n\n# {name}\n\n{about}\n\nLicence: {licence}\n"


def _licence_id(licence: str) -> str:
    """The hub accepts only ids in lower case, such as apache-2.0. Its id for any other terms is `other`."""
    return licence.lower() if re.fullmatch(r"[A-Za-z][A-Za-z0-9.+-]*", licence) else "other"


def _picture(dataset: str, generated: Path) -> np.ndarray:
    """Returns frames of the first test clip: maps, generated frames and real frames below each other."""
    clip = read_index(paths.stage(dataset, "dataset"), "test").to_dict("records")[0]
    name, start = clip["clip"], clip["start"]
    file = large_frames.FILE if large_frames.numbers(generated / name) else "frames.zip"
    made, real = (arrays.reading(folder / name / file)["rgb"] for folder in (generated, paths.stage(dataset, "clips")))
    size = fitting_size(made.shape[2:0:-1], 640) if file == large_frames.FILE else made.shape[2:0:-1]
    maps, times = Maps.of_clip(dataset, name), np.linspace(0, len(made) - 1, COLUMNS).round().astype(int).tolist()
    rows = [[maps.picture(start + t) for t in times], [made[t] for t in times], [real[start + t] for t in times]]
    return np.concatenate([visualize.side_by_side([resized(one, size) for one in row], gap=0)[..., :3] for row in rows])
