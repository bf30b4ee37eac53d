import grimp
import pytest

from pipeline.engine.cache import release_hashes
from pipeline.engine.cache.keys import root_modules
from pipeline.engine.stages import STAGES
from pipeline.runtime import fingerprint, source_code
from pipeline.runtime.fingerprint import edited_modules, library_versions, reached_modules
from pipeline.runtime.graphs import reachable
from pipeline.runtime.source_code import SETTINGS_READERS

CODE = '''
"""Module text."""
def double(x):
    """Twice."""
    # a comment
    return 2 * x
'''


@pytest.fixture(autouse=True)
def real_context():
    """It is cached, so it must be computed before a test replaces ROOT."""
    fingerprint._context()


def test_comments_docstrings_and_formatting_do_not_change_the_hash(tmp_path, monkeypatch):
    monkeypatch.setattr(source_code, "ROOT", tmp_path)
    codes = {"first": CODE, "formatted": "def double(x):\n\n    return (2*x)", "edited": CODE.replace("2 * x", "3 * x")}
    for name, code in codes.items():
        (tmp_path / f"{name}.py").write_text(code)
    first, formatted, edited = map(fingerprint.module_hash, codes)
    assert first == formatted != edited


def test_a_kept_hash_is_used_until_the_module_changes(tmp_path, monkeypatch):
    def hash_in_a_new_process(code: str) -> str:
        (tmp_path / "kept.py").write_text(code)
        for function in (fingerprint._summary, source_code.read_source, source_code.syntax_tree):
            function.cache_clear()
        return fingerprint.module_hash("kept")

    monkeypatch.setattr(source_code, "ROOT", tmp_path)
    first = hash_in_a_new_process(CODE)
    assert hash_in_a_new_process(CODE) == first
    assert source_code.syntax_tree.cache_info().misses == 0
    assert hash_in_a_new_process(CODE.replace("2 * x", "3 * x")) != first


def test_outdated_hashes_fail_only_the_check(tmp_path, monkeypatch, capsys):
    """`make check-hashes` runs that check on the real file."""
    (file := tmp_path / "released.csv").write_text(release_hashes.table())
    monkeypatch.setattr(fingerprint, "RELEASED", file)
    release_hashes.main("--check")
    file.write_text(release_hashes.table().replace("models.warp,", "models.warp,0"))
    release_hashes.main("--remind")
    assert capsys.readouterr().out.startswith(
        "reminder: pipeline/runtime/released.csv is out of date for models.warp: "
    )
    with pytest.raises(SystemExit, match="out of date for models.warp: run `make release-hashes`"):
        release_hashes.main("--check")


@pytest.fixture(scope="module")
def imports():
    return grimp.build_graph("pipeline", "models")


@pytest.mark.parametrize("module", sorted({stage.module for stage in STAGES.values()}))
def test_reached_modules_equal_the_import_graph(imports, module):
    def following(name: str) -> set[str]:
        return {other for other in imports.find_modules_directly_imported_by(name) if other not in SETTINGS_READERS}

    def without_settings(modules: set[str]) -> set[str]:
        return {name for name in modules if not name.startswith("pipeline.params")}

    reached = set(reached_modules(module))
    settings = reached - without_settings(reached) - {*SETTINGS_READERS}
    assert without_settings(reached) == without_settings(reachable([module, *settings], following))


def test_settings_count_only_where_they_are_used():
    assert "pipeline.params.training" in reached_modules("pipeline.training.train")
    assert "pipeline.params.training" not in reached_modules("pipeline.preprocessing.optical_flow")


def test_only_edited_modules_are_listed(monkeypatch):
    modules = reached_modules("pipeline.training.train")
    assert {"pipeline.maps.conditions.tensors", "models.generator"} <= set(modules)
    assert {"torch", "numpy"} <= library_versions(modules).keys()
    edited = {"models.warp", "pipeline.errors", "pipeline.runtime.progress"}  # the last two change no result
    assert edited <= set(modules)
    monkeypatch.setattr(
        fingerprint,
        "_released",
        lambda: {name: fingerprint.module_hash(name) for name in modules if name not in edited},
    )
    assert edited_modules(modules) == {"models.warp": fingerprint.module_hash("models.warp")}


def test_the_code_of_an_application_counts_only_in_its_own_stages():
    grade = "vid2vid_apps.edit.grade"
    assert grade in source_code.all_modules()
    assert grade in reached_modules(*root_modules(STAGES["synthesize"], "edit"))
    assert grade not in reached_modules(*root_modules(STAGES["synthesize"], None))


def test_reached_with_cycles():
    assert reachable(["a"], {"a": ["b"], "b": ["c"], "c": ["a"], "d": ["a"]}.__getitem__) == {"a", "b", "c"}
