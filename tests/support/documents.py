"""The documentation's pages and examples, and the files that the examples need."""

import re
from pathlib import Path

import numpy as np

from pipeline import params
from pipeline.io import video
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.preprocessing import Preprocessing
from tests.conftest import REPOSITORY
from tests.support.untrained import save_untrained

PATTERNS = ("*.md", "docs/**/*.md", "benchmarks/*.md", "pretrained/*/*.md", "docker/*/*.md", "tests/pipeline/**/*.md")
DOCUMENTS = sorted(path for pattern in PATTERNS for path in REPOSITORY.glob(pattern))


def examples(document: str, language: str) -> list[str]:
    return re.findall(rf"```{language}\n(.*?)```", (REPOSITORY / document).read_text(), re.DOTALL)


def custom_code(text: str, language: str = "python") -> str:
    """Returns the one example in the guide on custom code that contains this text."""
    (code,) = (code for code in examples("docs/guide/custom-code.md", language) if text in code)
    return code


def save_model_of_edges_and_video(name: str) -> None:
    """Writes an exported model with random weights, and in.mp4."""
    save_untrained(Path(name), MapKind(EdgeCondition()))
    edges = params.Edges(backend="canny", options={}, carry=0, missing="cut", smooth=0.0)
    preprocessing = Preprocessing(width=32, height=32, face_crop=None, stages={"edges": edges.model_dump()})
    Path(name, "networks/finding.json").write_text(preprocessing.model_dump_json())
    video.write_mp4(Path("in.mp4"), np.random.default_rng(0).integers(0, 256, (4, 64, 96, 3), np.uint8), "60", crf=18)
