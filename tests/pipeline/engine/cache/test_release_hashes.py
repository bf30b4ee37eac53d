"""The versions of backends."""

import pytest

from pipeline import params, paths
from pipeline.engine import versions
from pipeline.engine.cache import release_hashes
from pipeline.engine.plan import job_maker
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError
from pipeline.io.store import Store
from pipeline.params import yaml_file
from pipeline.params.file import load
from pipeline.preprocessing import backends
from pipeline.project import stage_files
from pipeline.runtime import fingerprint, source_code
from tests.support.settings import changed
from tests.support.stored_projects import STORED

HED = "pipeline.preprocessing.backends.edges.hed"


def raise_version(monkeypatch):
    read = source_code.read_constant
    monkeypatch.setattr(
        source_code, "read_constant", lambda *asked: 2 if asked[:2] == (HED, "VERSION") else read(*asked)
    )


def test_the_checked_back_ends_are_those_of_the_stored_projects():
    entries = [load(stored.folder / paths.PARAMS).entry(stored.name) for stored in STORED]
    used = [one for entry in entries for one in backends.chosen(entry)]
    built_in = [one for one in used if not one.own_file]
    assert {f"{params.section_name(type(one))}_{one.backend}" for one in built_in} == release_hashes.CHECKED


@pytest.mark.parametrize("answer", ["same", "version"])
def test_changed_code_of_an_unchecked_back_end_needs_an_answer(tmp_path, monkeypatch, answer):
    before = f"module,hash,version\n{HED},0,1\n"
    (file := tmp_path / "released.csv").write_text(before)
    monkeypatch.setattr(fingerprint, "RELEASED", file)
    monkeypatch.setattr(
        fingerprint, "edited_modules", lambda modules: dict.fromkeys({"pipeline.weights.networks.hed"} & modules, "new")
    )
    with pytest.raises(SystemExit, match='SAME="edges_hed"'):
        release_hashes.main()
    assert file.read_text() == before
    monkeypatch.setenv("SAME", "edges_hed") if answer == "same" else raise_version(monkeypatch)
    release_hashes.main()
    assert f"{HED},{fingerprint.module_hash(HED)},{1 + (answer == 'version')}\n" in file.read_text()


def test_a_raised_version_of_a_back_end_gives_new_keys_and_needs_an_update(project, monkeypatch):
    def settings(numbers):
        return changed({"datasets.smoke.edges.backend": "hed", "versions": numbers})

    def key():
        return job_maker(STAGES["edges"], "smoke", settings(None), Store(project))("*", {}, {}).key

    old, first = versions.installed(), key()
    raise_version(monkeypatch)
    assert key() != first
    versions.require_updated(settings(versions.installed()))
    with pytest.raises(InputError, match="run `vid2vid update`"):
        versions.require_updated(settings(old))
    stage_files.write()
    assert "versions.edges_hed" in yaml_file.read(paths.DVC_YAML)["stages"]["edges"]["do"]["params"]
