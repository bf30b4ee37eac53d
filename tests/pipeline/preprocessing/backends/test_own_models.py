"""A backend whose code has a package `models`, as vid2vid has."""

import importlib.util
import sys
from pathlib import Path

import numpy as np
import pytest

import models.warp
from pipeline import params
from pipeline.preprocessing import backends

BACKEND = """
import importlib, pickle, sys
import numpy as np
FIRST_LINE
from models.warp import Level
first = sys.path[0]

def build():
    assert sys.path[0] == first
    level = pickle.loads(pickle.dumps(Level()))
    return lambda rgb: np.full((2, 2, 1), importlib.import_module("models.late").of(level), np.uint8)
"""


@pytest.fixture
def load(project, monkeypatch):
    monkeypatch.setattr(sys, "path", list(sys.path))

    def load(files):
        for name, text in files.items():
            Path(name).parent.mkdir(parents=True, exist_ok=True)
            Path(name).write_text(text)
        draw = backends.load(params.Edges(backend=next(iter(files)), options={}, carry=0, missing="cut", smooth=0.0))
        return lambda: draw(np.zeros((2, 2, 3), np.uint8)).max()

    return load


@pytest.mark.parametrize("marker", ["__init__.py", "weights.pth"])
@pytest.mark.parametrize("elsewhere", [False, True])
def test_each_backend_gets_its_own_package_and_vid2vid_keeps_its(load, marker, elsewhere):
    def with_level(level):
        top = Path(f"research{level}" if elsewhere else f"backends{level}").absolute()
        first_line = f"sys.path.insert(0, {str(top)!r})" * elsewhere
        late = "from .warp import Level\nof = lambda level: isinstance(level, Level) * level.value"
        package = {marker: "", "warp.py": f"class Level:\n    value = {level}", "late.py": late}
        files = {top / "models" / name: text for name, text in package.items()}
        return load({f"backends{level}/mine.py": BACKEND.replace("FIRST_LINE", first_line), **files})

    first = sys.path[0]
    three, four = with_level(3), with_level(4)
    assert (three(), four(), three()) == (3, 4, 3)
    assert (sys.modules["models"], sys.modules["models.warp"], sys.path[0]) == (models, models.warp, first)


def test_without_one_it_gets_that_of_vid2vid(load):
    code = "import models.generator\nbuild = lambda: lambda rgb: rgb[..., :1] + int(models.generator.FLOW_PIXELS)"
    assert load({"mine.py": code, "models/weights.pth": ""})() == 20


def test_it_does_not_get_that_of_a_library_that_has_added_its_folder_to_the_path(load):
    """ONNX Runtime does so when it quantizes a model."""
    library = Path(importlib.util.find_spec("onnxruntime").origin).with_name("transformers")
    assert any((library / "models").rglob("*.py"))
    sys.path.append(str(library))
    code = "import models.generator\nbuild = lambda: lambda rgb: rgb[..., :1] + int(models.generator.FLOW_PIXELS)"
    assert load({"mine.py": code})() == 20
