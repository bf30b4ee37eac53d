"""No entry of the catalog gets other keys, which would compute all its results again.

A key also has the names of the stage function's parameters, and `SourceSequence.parameters` with its omissions.
catalog_keys.csv has a key for each entry and stage. Add rows, but change one only with its settings or version.
"""

import csv
import os
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from pipeline import weights
from pipeline.engine.cache.training_keys import keys_for
from pipeline.engine.job_interface import Upstream
from pipeline.engine.sequence_jobs import SequenceJobs
from pipeline.engine.stages import STAGES
from pipeline.engine.unused_stages import is_unused
from pipeline.io.store import Store
from pipeline.io.video import write_mp4
from pipeline.runtime import fingerprint, hashing
from tests.support.settings import changed

TABLE = Path(__file__).with_name("catalog_keys.csv")
CATALOG = changed({})
ENTRIES = sorted({*CATALOG.catalog(), *CATALOG.datasets()})
BLACK = np.zeros((16, 16, 3), np.uint8)


def raw_files(source) -> list[str]:
    """Returns the names of a few files in the layout of the source."""
    if source.kind == "frames":
        return [f"{folder}/a/{t:06d}.png" for folder in (source.frames, source.labels) if folder for t in range(3)]
    if source.kind == "faceforensics":
        return [f"{folder}/{number:03d}.mp4" for folder in source.folders for number in range(2)]
    if source.kind == "cityscapes" and source.stills:
        name = "train/ulm/ulm_000000_000019"
        return [f"leftImg8bit/{name}_leftImg8bit.png", f"gtFine/{name}_gtFine_labelIds.png"]
    return {
        "sample_street": [],
        "videos": ["a.mp4", "test/b.mp4"],
        "paired": [
            f"{split}_{side}/a/{t}.png" for split in ("train", "test") for side in ("A", "B", "inst") for t in (0, 1)
        ],
        "cityscapes": [f"leftImg8bit_sequence/train/ulm/ulm_000000_{t:06d}_leftImg8bit.png" for t in range(30)],
        "apolloscape": [f"road01_ins/ColorImage/Record001/Camera 5/170908_06150{t}408_Camera_5.jpg" for t in range(3)],
    }[source.kind]


def write(file: Path) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    if file.suffix == ".mp4":
        write_mp4(file, [BLACK] * 3, frames_per_second="30/1", crf=20)
    else:
        Image.fromarray(BLACK[..., 0]).save(file)


def keys_of_stages(name: str, project: Path) -> dict[str, str]:
    """The jobs of `clips` have their true inputs. For the others, the names of the stages that they read stand in."""
    source = CATALOG.entry(name).source
    files, group = sorted(raw_files(source)), "datasets" if name in CATALOG.datasets() else "catalog"
    all_params = changed({f"{group}.{name}.source.path": "raw"} if files else {})
    for file in files:
        write(project / "raw" / file)
    upstream = Upstream({}, {}, raw={file: f"hash of {file}" for file in files})
    item_inputs = SequenceJobs(STAGES["clips"], name, all_params, upstream).inputs()
    assert item_inputs
    keys = {}
    for stage in STAGES.values():
        if not is_unused(stage.name, name, all_params):
            inputs = item_inputs if stage.name == "clips" else dict.fromkeys(sorted({*stage.reads()} - {*stage.after}))
            stage_keys = keys_for(stage, name, all_params, Store(project / "store"))
            keys[stage.name] = hashing.key_of(stage_keys.key_fields(inputs))[:16]
    return keys


@pytest.mark.parametrize("name", ENTRIES)
def test_an_entry_keeps_its_keys(name, project, monkeypatch):
    monkeypatch.setattr(fingerprint, "edited_modules", lambda modules: {})  # test_release_hashes.py covers edited code
    monkeypatch.setattr(weights, "sha256_of", lambda value: f"hash of {Path(value).name}")  # nothing is downloaded
    monkeypatch.setattr("pipeline.params.file.Params.require", lambda self, name: None)
    keys = keys_of_stages(name, project)
    if os.environ.get("UPDATE_SNAPSHOT"):
        header, *rows = (row for row in TABLE.read_text().splitlines() if not row.startswith(f"{name},"))
        TABLE.write_text(
            "\n".join([header, *sorted([*rows, *(f"{name},{stage},{keys[stage]}" for stage in keys)]), ""])
        )
    with TABLE.open() as file:
        assert keys == {row["stage"]: row["key"] for row in csv.DictReader(file) if row["entry"] == name}
