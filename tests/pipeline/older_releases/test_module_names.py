"""Old module names. moved_modules.txt lists the modules of release 0.10.0 whose files have moved."""

import ast
import pickle
import re
import subprocess
import sys
from importlib import import_module, resources
from pathlib import Path

import pytest

from pipeline.older_releases.module_names import MOVED, current_name
from pipeline.preprocessing.backends.segmentation import Labels
from pipeline.runtime import source_code
from tests.conftest import REPOSITORY
from tests.support.documents import DOCUMENTS

OLD_NAMES = Path(__file__).with_name("moved_modules.txt").read_text().split()
SPLIT_PACKAGES = {
    f"pipeline.{name}" for name in ("apps", "dataset", "dataset.export", "report", "synthesis", "trained")
}


def python(*arguments: str) -> subprocess.CompletedProcess:
    return subprocess.run([sys.executable, *arguments], cwd=REPOSITORY, capture_output=True, text=True)


def from_import(name: str) -> object:
    package, _, child = name.rpartition(".")
    return getattr(__import__(package, fromlist=[child]), child)


def test_each_old_name_leads_to_its_own_file():
    files = {source_code.module_file(current_name(name)) for name in OLD_NAMES}
    assert None not in files and len(files) == len(OLD_NAMES)
    assert [name for name in MOVED if source_code.module_file(name)] == [], "the table would hide these modules"


@pytest.mark.slow
def test_an_old_name_gives_the_same_module():
    for name in sorted(set(OLD_NAMES) - SPLIT_PACKAGES):
        try:
            module = from_import(name)
        except ModuleNotFoundError as error:
            assert error.name in ("detectron2", "densepose", "pyopenpose")
            continue
        assert module is import_module(name) is import_module(current_name(name))
        assert module.__spec__.name == module.__name__ == current_name(name)


@pytest.mark.parametrize(
    "name",
    [
        "pipeline.dataset.export.run",
        "pipeline.extraction.backends.optical_flow.opencv_dis.build",
        "pipeline.extraction.backends.segmentation.Labels",
        "pipeline.io.weights.path_of",
        "pipeline.synthesis.pretrained.export",
        "pipeline.synthesis.pretrained.synthesize",
    ],
)
def test_functions_and_classes_keep_their_old_names(name):
    assert from_import(name).__name__ == name.rpartition(".")[2]


def test_a_stand_in_has_the_data_files_of_its_package():
    assert (resources.files("pipeline.report") / "page.css").is_file()


def test_an_old_pickle_loads():
    assert pickle.loads(b"cpipeline.extraction.backends.segmentation\nLabels\n.") is Labels


@pytest.mark.parametrize("name", ["pipeline.trained.missing", "pipeline.extraction.missing"])
def test_a_missing_module_is_reported_as_it_was_written(name):
    with pytest.raises(ModuleNotFoundError, match=name):
        import_module(name)


def test_a_package_of_the_user_is_not_redirected(tmp_path):
    (tmp_path / "benchmarks").mkdir()
    (tmp_path / "benchmarks/__init__.py").touch()
    (tmp_path / "benchmarks/people.py").write_text("print('mine')")
    program = "import sys, pipeline; sys.path.insert(0, sys.argv[1]); import benchmarks.people"
    assert python("-c", program, str(tmp_path)).stdout == "mine\n"


def test_a_stand_in_imports_none_of_its_modules():
    imported = python("-c", "import sys, pipeline.apps, pipeline.trained, pipeline.report; print(*sys.modules)").stdout
    assert "pipeline.report" in imported.split()
    assert not re.search(r"numpy|vid2vid_apps|pipeline\.inference|pipeline\.commands", imported)


@pytest.mark.slow
def test_old_names_run_as_programs():
    assert "unknown option --wrong" in python("-m", "pipeline.fingerprint", "--wrong").stderr
    assert "--remove MASK" in python("-m", "benchmarks.edit_time", "--help").stdout


def test_the_code_hash_follows_old_names(monkeypatch):
    code = "import pipeline.log; from pipeline.report import grid; from pipeline.trained.model import Model"
    monkeypatch.setattr(source_code, "syntax_tree", lambda module: ast.parse(code))
    expected = {"pipeline.runtime.log", "pipeline.commands.grid", "pipeline.inference.model"}
    assert source_code.imported_modules("added_by_a_user") == expected


def test_the_source_and_the_manual_use_only_current_names():
    """mypy checks imports, but not the names in strings."""
    files = [*DOCUMENTS, *map(source_code.module_file, source_code.all_modules())]
    for file in files:
        if file.name not in ("CHANGELOG.md", "module_names.py"):
            names = re.findall(r"\b(?:pipeline|benchmarks)(?:\.\w+)+", file.read_text().replace("/", "."))
            assert [name for name in names if current_name(name) != name] == [], file
