"""Updates the projects of earlier releases in tests/releases/."""

import re
import shutil
from contextlib import chdir
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock, patch

import pytest
from dvc.repo import Repo

import vid2vid
from flows import driver, environment, recomputing, run, update
from flows.dvc_records import Recorder
from pipeline import params, paths
from pipeline.__main__ import main
from pipeline.engine.cache import adopted, foreign_files, stage_outputs
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.errors import InputError
from pipeline.io import manifest, outputs
from pipeline.params import yaml_file
from pipeline.params.file import load
from pipeline.preprocessing.clips.sources import find_sequences
from pipeline.project import adoption, create, edit_params, own_records, stage_files
from tests.conftest import IN_PROCESS, REPOSITORY, change_params
from tests.support.stored_projects import (
    BASE,
    CUSTOM,
    DRIVE,
    FILM,
    LABELLED,
    STORED,
    STREETS,
    TYPED,
    VIDEO,
    as_released,  # noqa: F401
    open_copy,
)
from tests.support.teams import sh

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")
    monkeypatch.setenv(environment.API_URL, "")
    return tmp_path / "project"


def in_project(stored=TYPED):
    create.create_if_missing()
    open_copy(stored, updated=False)
    with edit_params.editing() as content:
        content["machine"].update(IN_PROCESS)


def change(dataset, **sections):
    change_params(paths.PARAMS, {"datasets": {dataset: sections}})


def outdated(dataset, stage="train"):
    steps = driver.dry_run([Target(stage, dataset)])
    return {step.target.stage: step for step in steps if step.is_used and (step.is_outdated or step.problem)}


@pytest.mark.parametrize("stored", STORED, ids=str)
def test_a_project_opens_without_an_update_and_nothing_is_retrained_after_it(stored):
    open_copy(stored, updated=False)
    has_model = "train" in stored.stages()
    if stored.application != "edit":
        assert len(vid2vid.open_dataset(stored.name, frames=1))
    if has_model and stored is not STREETS:  # it lacks its segmentation model
        assert vid2vid.load(stored.name).task
    with pytest.raises(InputError, match="run `vid2vid update`"):
        outdated(stored.name)
    update.migrate()
    steps = outdated(stored.name, "train" if has_model else "dataset")
    if stored is STREETS:  # it has no dvc.lock, and its model records no settings
        assert "clips" not in steps and "`vid2vid run small --recompute " in next(iter(steps.values())).problem
    else:
        assert not steps


@pytest.mark.parametrize("stored", [one for one in STORED if one not in (STREETS, FILM)], ids=str)
def test_without_any_lock_or_record_a_model_and_its_clips_prove_their_settings(stored):
    open_copy(stored, updated=False)
    paths.DVC_LOCK.unlink()
    update.migrate()
    assert not outdated(stored.name)


@pytest.mark.parametrize(
    ("edit", "first"),
    [
        ({"train": {"steps": 999}}, "train"),
        ({"edges": {"smooth": 2.0}}, "edges"),
        ({"clips": {"width": 128}}, "clips"),
    ],
)
def test_without_any_lock_or_record_an_edit_keeps_the_model_and_stops_the_run(edit, first):
    before = open_copy(TYPED, updated=False).entry("typed")
    paths.DVC_LOCK.unlink()
    change("typed", **edit)
    update.migrate()
    with pytest.raises(InputError, match=f"{first}@typed .* nothing shows .*`vid2vid run typed --recompute {first}`"):
        run.run("typed", stage="train", dry=True)
    assert run.run("typed", stage="train", dry=True, recompute=first) == 0
    change("typed", **{name: {key: getattr(before.section(name), key) for key in edit[name]} for name in edit})
    update.migrate()
    assert not outdated("typed")


def test_a_model_that_an_earlier_update_has_adopted_under_other_settings_is_out_of_date():
    open_copy(TYPED, updated=False)
    paths.DVC_LOCK.unlink()
    change("typed", train={"steps": 999})
    with patch.multiple(own_records, is_proven=lambda _: True, is_disproven=lambda _: False):
        update.migrate()
    assert not outdated("typed")
    with patch.object(adoption, "adopt", return_value=set()):
        update.migrate()
    assert "--recompute train" in outdated("typed")["train"].problem


def test_an_edit_of_what_an_adopted_generator_imports_makes_its_model_out_of_date():
    open_copy(CUSTOM, updated=False)
    with patch.object(adoption, "track_imports"):
        update.migrate()
    with pytest.raises(InputError, match="run `vid2vid update`"):
        outdated("custom")
    update.migrate()
    assert load(paths.PARAMS).entry("custom").train.generator.code == ["generators/blocks.py"]
    assert not outdated("custom")
    with Path("generators/blocks.py").open("a") as file:
        file.write("EDITED = True\n")
    assert [*outdated("custom")] == ["train"]


@pytest.mark.parametrize("has_records", [False, True])
@pytest.mark.parametrize(
    ("edit", "first"),
    [({"train": {"steps": 3}}, "train"), ({"edges": {"smooth": 2.0}}, "edges"), ({"clips": {"frames": 9}}, "clips")],
)
def test_an_entry_that_was_edited_before_stays_out_of_date_until_the_edit_is_undone(has_records, edit, first):
    before = open_copy(BASE, updated=False).entry("base")
    if has_records:
        shutil.copytree("records", paths.store() / "records")
    change("base", **edit)
    update.migrate()
    steps = outdated("base")
    assert next(iter(steps)) == first and steps["train"].missing and not any(step.problem for step in steps.values())
    change("base", **{name: {key: getattr(before.section(name), key) for key in edit[name]} for name in edit})
    assert not outdated("base")


def test_a_model_whose_file_was_edited_before_stays_out_of_date():
    open_copy(CUSTOM, updated=False)
    with Path("generators/recurrent.py").open("a") as file:
        file.write("EDITED = True\n")
    update.migrate()
    assert [*outdated("custom")] == ["train"] and not outdated("custom")["train"].problem


def test_the_model_of_another_commit_is_not_adopted():
    """As after `git checkout` without `dvc checkout`."""
    open_copy(BASE, updated=False)
    manifest.write(paths.stage("base", "train"), [{"clip": "*", "key": "0" * 64}])
    update.migrate()
    assert "0" * 64 not in {row.stored_key for row in adopted.read("base")}
    assert "`vid2vid run base --recompute train`" in outdated("base")["train"].problem


def test_dvc_finds_nothing_to_do_and_a_raised_version_replaces_no_model(folder, monkeypatch, capsys):
    in_project(BASE)
    assert update.run() == 0 and re.findall(r"(\w+)@base would run", capsys.readouterr().out) == ["report"]
    assert "keep_older" not in (text := paths.PARAMS.read_text()) and "ema_debias" not in text
    assert sh(folder, "dvc status evaluate@base --with-deps").split() == ["scan@base:", "always", "changed"]

    monkeypatch.setitem(STAGES, "synthesize", replace(STAGES["synthesize"], version=5))
    assert update.run() == 0
    assert "synthesize@base would run again: its version is 5 (was 4)" in capsys.readouterr().out
    monkeypatch.setitem(STAGES, "clips", replace(STAGES["clips"], version=STAGES["clips"].version + 1))
    assert update.run() == 0 and not outdated("base")
    monkeypatch.setitem(STAGES, "edges", replace(STAGES["edges"], version=2))
    assert update.run() == 0
    with pytest.raises(InputError, match="edges@base gives other results in this release.*--recompute edges"):
        run.run("base")


def test_an_update_that_is_killed_at_any_file_can_be_repeated_and_then_warns(folder, monkeypatch, capsys):
    def results():
        return {file: file.read_bytes() for file in (paths.PARAMS, paths.DVC_YAML, *paths.DATA.glob("*.adopted.csv"))}

    in_project(VIDEO)
    original, replacing, written = shutil.copytree(folder, folder.with_name("original")), outputs.replacing, []

    def dying(path, *arguments, **options):
        written.append(path)
        if len(written) == limit:
            raise KeyboardInterrupt
        return replacing(path, *arguments, **options)

    monkeypatch.setattr(outputs, "replacing", dying)
    limit = 0
    update.migrate()
    expected, num_files = results(), len(written)
    assert num_files >= 4
    for limit in range(1, num_files + 1):
        monkeypatch.chdir(shutil.copytree(original, folder.with_name(str(limit))))
        written.clear()
        with pytest.raises(KeyboardInterrupt):
            update.migrate()
        try:
            driver.require_runnable(steps := [*outdated("video").values()], load(paths.PARAMS))
            assert not steps
        except InputError as error:
            assert "vid2vid update" in str(error)
        update.migrate()
        assert results() == expected
    capsys.readouterr()
    assert update.run() == 0 and results() == expected
    assert re.search("video keeps clips with .*older rules for cuts.*--recompute clips", capsys.readouterr().out)


def test_an_adopted_dataset_gets_a_further_map_without_a_new_training():
    in_project(DRIVE)
    Path("red.py").write_text("def build():\n    return lambda rgb: rgb[..., :1]")
    change("drive", extra_maps={"red": {"backend": "red.py", "input": False}})
    assert update.run() == 0 and run.run("drive", stage="dataset") == 0
    window = vid2vid.open_dataset("drive", frames=1)[0]
    assert window["red"].equal(window["rgb"][..., :1]) and not outdated("drive")


@pytest.mark.parametrize("is_before", [True, False])
def test_old_sequences_keep_their_clips_and_a_new_one_is_cut(is_before):
    open_copy(TYPED, updated=not is_before)
    shutil.copy(BASE.folder / "footage/film/plain.mp4", "footage/streets/third.mp4")
    update.migrate()
    assert [*outdated("typed")["clips"].missing] == ["third"]


def test_a_new_test_video_keeps_the_model_under_dvc_and_recomputing_ends_the_adoption(folder):
    in_project()
    main(["export", "typed", "before_update"])
    update.run()
    model, clips = (manifest.read(paths.stage("typed", stage)) for stage in ("train", "clips"))
    shutil.copy(BASE.folder / "footage/film/plain.mp4", "footage/streets/third.mp4")
    change("typed", source={"test_videos": ["second.mp4", "third.mp4"]})
    shutil.rmtree(paths.store())
    sh(folder, "dvc repro -q train@typed")
    assert {row["sequence"] for row in manifest.clips(paths.stage("typed", "clips"), "test")} == {"second", "third"}
    assert manifest.read(paths.stage("typed", "train")) == model

    assert run.run("typed", stage="clips", recompute="clips") == 0
    assert not {row["key"] for row in clips} & {*manifest.keys(paths.stage("typed", "clips")).values()}


@pytest.mark.parametrize(("stored", "first"), [(LABELLED, "dataset"), (TYPED, "clips")], ids=["images", "videos"])
def test_a_copy_of_an_entry_shares_its_adopted_results_but_reads_videos_again(stored, first):
    open_copy(stored)
    text = paths.PARAMS.read_text().replace(f"  {stored.name}:\n", f"  {stored.name}: &original\n", 1)
    paths.PARAMS.write_text(text.replace("\nmachine:", "\n  heir: {<<: *original}\nmachine:"))
    main(["scan", stored.name])
    assert next(name for name, step in outdated("heir").items() if step.missing) == first  # `dataset` is an index
    before = load(paths.PARAMS).entry(stored.name)
    recomputing.save_request("clips", [Target("clips", "heir")])
    assert load(paths.PARAMS).entry(stored.name) == before != load(paths.PARAMS).entry("heir")


def test_naming_the_old_default_of_a_source_keeps_its_clips():
    open_copy(TYPED)
    change("typed", source={"cut_bars": False})
    assert not outdated("typed")


def test_a_new_default_that_was_named_before_the_update_is_an_edit():
    open_copy(TYPED, updated=False)
    change("typed", source={"cut_bars": True})
    update.migrate()
    assert len(outdated("typed")["clips"].missing) == 2


def test_clips_that_could_not_be_adopted_are_not_replaced(monkeypatch):
    open_copy(TYPED, updated=False)
    with monkeypatch.context() as patched:
        patched.setattr("pipeline.engine.sequence_jobs.find_sequences", Mock(side_effect=InputError("unclear split")))
        update.migrate()
    assert "run `vid2vid update`" in outdated("typed")["clips"].problem
    update.migrate()
    assert not outdated("typed")


def test_stages_that_lack_a_new_test_clip_keep_their_other_results():
    """As after a run of the earlier release that has ended after the stage `clips`."""
    open_copy(DRIVE, updated=False)
    shutil.copytree("records", paths.store() / "records")
    rows = manifest.read(folder := paths.stage("drive", "clips"))
    test = next(row for row in rows if row["split"] == "test")
    shutil.copytree(folder / test["clip"], folder / "late")
    manifest.write(folder, [*rows, test | {"clip": "late", "key": "1" * 64}])
    left = update.migrate()
    assert not left & {Target(stage, "drive") for stage in ("edges", "optical_flow", "dataset", "train")}


def test_a_raised_version_of_the_training_adopts_no_model(monkeypatch):
    open_copy(TYPED, updated=False)
    stage_outputs.adopt_outputs("typed")
    monkeypatch.setitem(STAGES, "train", replace(STAGES["train"], version=2))
    update.migrate()
    assert "--recompute train" in outdated("typed")["train"].problem


@pytest.mark.parametrize("is_before", [True, False])
@pytest.mark.parametrize("stage", ["clips", "edges", "train"])
def test_a_result_that_is_not_pulled_stops_the_run_until_it_is_back(folder, stage, is_before):
    open_copy(TYPED, updated=not is_before)
    away = paths.stage("typed", stage).rename(folder.with_name("away"))
    update.migrate()
    with pytest.raises(InputError, match="`dvc pull`"):
        run.run("typed", stage="train", dry=True)
    assert run.run("typed", stage="train", dry=True, recompute=stage) == 0
    away.rename(paths.stage("typed", stage))
    update.migrate()
    assert not outdated("typed")


def test_a_corrected_reader_replaces_no_model(monkeypatch):
    open_copy(VIDEO, updated=False)
    monkeypatch.setattr(
        "pipeline.engine.sequence_jobs.find_sequences",
        lambda *given: [replace(one, name="other") for one in find_sequences(*given)],
    )
    update.migrate()
    with pytest.raises(InputError, match="reads or splits .*street.* differently.*vid2vid run video --recompute clips"):
        run.run("video", stage="train", dry=True)


@pytest.mark.parametrize("stored", [DRIVE, VIDEO], ids=str)
def test_an_update_without_the_footage_keeps_the_results(stored):
    in_project(stored)
    if stored == DRIVE:
        shutil.copytree("records", paths.store() / "records", dirs_exist_ok=True)
    Path("footage").rename("away")
    update.run()
    assert not outdated(stored.name)
    Path("away").rename("footage")
    assert not outdated(stored.name)


def test_a_clone_gets_the_old_defaults_after_git_has_changed_them(folder, monkeypatch):
    in_project(VIDEO)
    monkeypatch.setattr(paths, "CHECKOUT", folder)
    monkeypatch.setattr(paths, "release", lambda name: REPOSITORY / name)
    with edit_params.editing() as content:
        released = yaml_file.read(paths.release("params.yaml"))
        content.update({name: released[name] for name in params.SHARED_SECTIONS})
        del content["versions"]
    stage_files.write(in_checkout=True)
    with pytest.raises(InputError, match="run `vid2vid update`"):
        outdated("video")
    update.run()
    assert not outdated("video")


def test_a_fresh_clone_and_an_older_commit_keep_their_models(folder, monkeypatch):
    in_project()
    shutil.rmtree("data/begun")
    remote = folder.with_name("remote")
    git = "git -c user.name=test -c user.email=test@example.invalid"
    sh(folder, f"dvc remote add -d store {remote}")
    recorder = Recorder()
    for target in (Target(stage, "typed") for stage in TYPED.stages()):  # as if the release had run here
        for output in recorder._stage(target).outs:
            output.save()
            output.commit()
    create.ignore_footage(load(paths.PARAMS).entry("typed").source)
    for command in ("git add .", f"{git} commit -qm Release"):
        sh(folder, command)
    earlier = sh(folder, "git rev-parse HEAD").strip()
    update.run()
    for command in ("git add .", f"{git} commit -qm Update", "dvc push -q train@typed --with-deps"):
        sh(folder, command)

    sh(folder.parent, "git clone -q project clone")
    monkeypatch.chdir(folder.with_name("clone"))
    sh(Path.cwd(), "dvc pull -q train@typed --with-deps")
    assert not outdated("typed")

    monkeypatch.chdir(folder)
    sh(folder, f"git checkout -q {earlier}")
    assert vid2vid.load("typed").task == "maps"
    update.run()
    assert not outdated("typed")


def test_an_earlier_report_moves_and_no_command_of_dvc_deletes_the_notes_beside_it(folder):
    in_project(BASE)
    page, notes = Path("reports/base/index.html"), Path("reports/base/notes.txt")
    before = page.read_bytes()
    notes.write_text("mine")
    Path("reports/.gitignore").write_text("/base\n/base.preview.png\n")
    for name in ("drafts/a.txt", "media/b.txt"):
        (page.parent / name).parent.mkdir(exist_ok=True)
        (page.parent / name).write_text(name)
    with patch.object(foreign_files, "newest", side_effect=KeyboardInterrupt), pytest.raises(KeyboardInterrupt):
        update.run()
    assert update.run() == 0 and page.read_bytes() == before
    assert all((page.parent / name).is_file() for name in ("drafts/a.txt", "media.own/b.txt"))
    (among_media := page.parent / "media/c.txt").write_text("mine")
    assert "path: data/base/report\n" in paths.DVC_LOCK.read_text()
    with Repo() as repository:
        repository.reproduce("report@base", single_item=True, force=True)
        repository.checkout("report@base", force=True)
    assert notes.read_text() == among_media.read_text() == "mine"
    before, git = page.read_bytes(), "git -c user.name=test -c user.email=test@example.invalid"
    sh(folder, "git add .", f"git rm -q --cached {notes}", f"{git} commit -qm Update", "git clone -q . ../clone")

    shutil.rmtree(paths.stage("base", "report"))
    with Repo() as repository:
        repository.checkout(force=True, allow_missing=True)
    assert notes.read_text() == "mine" and page.read_bytes() == before
    with Repo("../clone", config={"cache": {"dir": str(folder / ".dvc/cache")}}) as clone, chdir("../clone"):
        clone.checkout("report@base")
        assert page.read_bytes() == before
