"""An edit of what a custom loss or backend imports recomputes its results."""

from pathlib import Path

import pytest

from pipeline import paths
from pipeline.engine.cache.training_keys import keys_for
from pipeline.engine.stages import STAGES
from pipeline.io.store import Store
from pipeline.params.file import load
from pipeline.runtime import user_code
from tests.conftest import change_params
from tests.support.stored_projects import BASE, open_copy

CHANGES = {"edges": {"backend": "own/a.py"}, "train": {"losses": {"a": {"file": "own/a.py", "weight": 1.0}}}}


def write(files: dict[str, str]) -> None:
    for name, text in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)


def test_imports_are_found_in_packages_functions_and_added_folders(project):
    added = "import sys, numpy, pipeline.paths\nsys.path.insert(0, str(Path('third') / 'repo'))\nimport net"
    imported = {"own/b/__init__.py": "", "own/b/c.py": "from . import d", "own/b/d.py": added, "third/repo/net.py": ""}
    write(imported | {"own/a.py": "def build():\n    from b.c import x", "own/unused.py": ""})
    assert user_code.tracked_imports(Path("own/a.py")).keys() == imported.keys()


@pytest.mark.slow
def test_an_edited_import_changes_the_keys(project):
    def hashes():
        edges, train = (keys_for(STAGES[name], "base", load(paths.PARAMS), Store(paths.store())) for name in CHANGES)
        return edges.shared["own_file"], train.shared["own_losses"]

    open_copy(BASE)
    write({"own/a.py": "import b", "own/b.py": "X = 1"})
    change_params(paths.PARAMS, {"datasets": {"base": CHANGES}})
    before = hashes()
    write({"own/b.py": "X = 2"})
    assert hashes()[0] != before[0] and hashes()[1]["own/b.py"] != before[1]["own/b.py"]
