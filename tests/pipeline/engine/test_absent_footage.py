"""Runs in stored projects whose footage is gone. tests/flows/test_handing_over.py does the same with real clones."""

import shutil
from pathlib import Path

import pytest

from flows.run import run
from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine import raw_scan
from pipeline.engine.cache import file_hashes
from pipeline.errors import InputError
from pipeline.params.file import load
from pipeline.runtime.progress import notice
from tests.conftest import IN_PROCESS, change_params
from tests.support.dry_runs import UP_TO_DATE, dry, outdated  # noqa: F401
from tests.support.stored_projects import BASE, FILM, STORED, as_released, open_copy  # noqa: F401
from tests.support.training_runs import files

pytestmark = pytest.mark.slow

WITH_LOCK = [stored for stored in STORED if stored.release == BASE.release]


def change(name, **sections):
    change_params(paths.PARAMS, {"datasets": {name: sections}})


@pytest.fixture
def base(project):
    open_copy(BASE)
    notice.cache_clear()


@pytest.mark.parametrize("stored", WITH_LOCK, ids=str)
def test_all_kinds_of_source_go_on_from_their_clips(dry, stored):  # noqa: F811
    open_copy(stored)
    stage = "train" if stored.application == "edit" else stored.last_stage  # what it hides is drawn again
    with_footage = dry(stored.name, stage)
    shutil.rmtree("footage")
    assert dry(stored.name, stage) == with_footage and with_footage["dataset"] == UP_TO_DATE


@pytest.mark.parametrize("kept", ["nothing", "*.txt"])
def test_a_folder_without_videos_shrinks_nothing(base, capsys, kept):
    for file in set(Path("footage/film").iterdir()) - set(Path("footage/film").glob(kept)):
        file.unlink()
    before = files(paths.DATA)
    main(["scan", "base"])
    assert files(paths.DATA) == before
    assert capsys.readouterr().err.count("footage/film has no footage on this machine") == 1


def test_an_empty_subfolder_is_refused_until_it_is_removed(base):
    Path("footage/film/drive/day").mkdir(parents=True)
    shutil.copy("footage/film/plain.mp4", "footage/film/drive/day/more.mp4")
    raw_scan.scan("base")
    shutil.rmtree("footage/film/drive/day")
    with pytest.raises(InputError, match="footage/film/drive is empty, but had files of base: mount its drive"):
        run("base")
    assert "drive/day/more.mp4" in paths.files_table("base").read_text()
    Path("footage/film/drive").rmdir()
    assert len(raw_scan.scan("base")) == 3


@pytest.mark.parametrize("way", [{}, {"dry": True}, {"trial": True}], ids=str)
@pytest.mark.parametrize(
    ("sections", "cause"),
    [
        ({"clips": {"width": 48}}, r"clips.width is 48 \(was 64\)"),
        ({"source": {"path": "footage/flim"}}, r"source.path is footage/flim \(was footage/film\)"),
    ],
)
def test_a_change_that_needs_the_footage_is_refused_by_its_name(base, sections, cause, way):
    shutil.rmtree("footage")
    file_hashes.write("base", load(paths.PARAMS).entry("base"))
    change("base", **sections)
    before = files(paths.DATA)
    with pytest.raises(InputError, match=f"clips@base needs the footage, because {cause}"):
        run("base", **way)
    assert files(paths.DATA) == before


def test_a_refused_recomputation_leaves_the_settings_as_they_are(base):
    shutil.rmtree("footage")
    before = paths.PARAMS.read_text()
    with pytest.raises(InputError, match="clips@base needs the footage, because .*--recompute"):
        run("base", recompute="clips")
    assert paths.PARAMS.read_text() == before


def test_corrected_labels_are_not_overlooked(base):
    shutil.rmtree("footage")
    paths.own_labels("base").mkdir()
    (paths.own_labels("base") / "palette.yaml").write_text("name: mine")
    with pytest.raises(InputError, match="because data/base.labels changed"):
        run("base")


def test_only_given_maps_need_the_footage(dry):  # noqa: F811
    open_copy(FILM)
    shutil.rmtree("footage")
    change("film", edges={"backend": "canny"}, train={"steps": 3})
    assert [*outdated(dry("film", "train"))] == ["edges", "dataset", "train"]
    with pytest.raises(InputError, match="extra_maps@film needs the footage, because --recompute"):
        run("film", dry=True, recompute="extra_maps")


def test_footage_that_dvc_lacks_gets_a_reminder(base, capsys):
    Path("footage/film/.DS_Store").write_text("hidden")
    sizes = [file.stat().st_size for file in Path("footage/film").iterdir()]
    Path("footage/film.dvc").write_text(f"outs: [{{path: film, nfiles: {len(sizes)}, size: {sum(sizes)}}}]")
    raw_scan.scan("base")
    assert "dvc add" not in capsys.readouterr().err
    shutil.copy("footage/film/plain.mp4", "footage/film/new.mp4")
    raw_scan.scan("base")
    assert "run `dvc add footage/film` before you push" in capsys.readouterr().err


def test_a_trial_takes_stored_clips_and_their_given_maps(project, capsys, monkeypatch):
    """The test clips are so short that it takes two."""
    monkeypatch.setattr("pipeline.training.rehearsal.SHORTEST_TIMING", 0.0)
    open_copy(FILM)
    shutil.rmtree("footage")
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    assert run("film", trial=True) == 0
    lines = {line.split()[0]: line for line in capsys.readouterr().out.splitlines() if line}
    assert "up to date" in lines["extra_maps"] and "s a frame" in lines["evaluate"]


def test_a_poster_is_no_footage(base):
    shutil.rmtree("footage/film")
    Path("footage/film").mkdir()
    Path("footage/film/poster.jpg").write_bytes(b"poster")
    before = files(paths.DATA)
    main(["scan", "base"])
    assert files(paths.DATA) == before


def test_a_newer_lock_file_asks_for_dvc_pull(base):
    shutil.rmtree("footage")
    paths.DVC_LOCK.write_text(paths.DVC_LOCK.read_text().replace(" size: ", " size: 1"))
    with pytest.raises(InputError, match=r"clips differs from dvc.lock.*`dvc pull --allow-missing`"):
        run("base")


def test_a_copy_without_footage_leaves_no_entry(base):
    shutil.rmtree("footage")
    before = paths.PARAMS.read_text()
    with pytest.raises(SystemExit, match="--like base needs the footage"):
        main(["new", "--like", "base", "--name", "other"])
    assert paths.PARAMS.read_text() == before
