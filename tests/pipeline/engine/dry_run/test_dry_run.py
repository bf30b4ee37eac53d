"""`vid2vid run --dry` on projects that earlier releases made. test_drivers.py compares it with real runs."""

import random
import re
import shutil
import sys
from pathlib import Path

import pytest

from flows import driver, update
from flows.run import run
from pipeline import paths
from pipeline.engine import raw_scan, runner
from pipeline.engine.cache import store_admin
from pipeline.engine.dry_run.table import rerun_message
from pipeline.engine.targets import Target
from pipeline.errors import InputError
from pipeline.io import video
from pipeline.runtime.progress import notice
from tests.conftest import change_params
from tests.support.dry_runs import (
    UP_TO_DATE,
    dry,  # noqa: F401
    outdated,
)
from tests.support.stored_projects import (
    BASE,
    DRIVE,
    EDIT,
    TUNED,
    VIDEO,
    open_copy,
    open_recomputed,
)
from tests.support.training_runs import call_in_step, files

pytestmark = pytest.mark.slow

STAGES = ["clips", "optical_flow", "edges", "dataset", "train", "synthesize", "evaluate", "report"]


@pytest.fixture
def drive(project):
    open_recomputed(DRIVE)


def change(**sections):
    change_params(paths.PARAMS, {"datasets": {"drive": sections}})


def compute(stage="report"):
    """Runs the stages in this process. Returns how many results each has computed."""
    raw_scan.scan("drive")
    summaries = [runner.run(*step.target) for step in driver.dry_run([Target(stage, "drive")])]
    assert not any(summary.failed for summary in summaries)
    return {summary.stage: summary.computed for summary in summaries if summary.computed}


def write_video(name, reverse="first.mp4"):
    video.write_mp4(Path("footage", name), list(video.frames(DRIVE.folder / "footage" / reverse))[::-1], "15/1", 18)


def test_a_finished_project_is_up_to_date_and_stays_as_it_is(drive, dry):  # noqa: F811
    before = files(Path())
    assert dry() == dict.fromkeys(STAGES, UP_TO_DATE)
    assert dry("drive", "dataset") == dict.fromkeys(STAGES[:4], UP_TO_DATE)
    write_video("third.mp4")
    assert outdated(dry())
    written = {name for name, content in files(Path()).items() if before.get(name) != content}
    assert {name for name in written if not name.startswith(".store/scans/")} == {"footage/third.mp4"}


@pytest.mark.parametrize("stored", [VIDEO, BASE, EDIT], ids=str)
def test_older_projects_are_up_to_date_up_to_the_training_and_raised_versions_are_named(dry, stored):  # noqa: F811
    open_copy(stored)
    last = next(stage for stage in ("report", "train", "dataset") if stage in stored.stages())
    table = dry(stored.name, stage=last)
    assert set([*table.values()][: [*table].index("train" if last == "report" else last) + 1]) == {UP_TO_DATE}
    raised = {stage for stage in table if stage not in ("clips", *stored.unchanged_stages())}
    assert {stage for stage, (_, why) in table.items() if "version" in why} == raised


def test_a_raised_version_is_named(dry):  # noqa: F811
    open_copy(BASE)
    assert re.match(rf"its version is \d+ \(was {BASE.version('report')}\)", dry("base")["report"][1])


def test_a_setting_is_named_with_both_values_and_later_stages_name_the_earlier_ones(drive, dry):  # noqa: F811
    change(edges={"smooth": 2.0}, train={"save_every": 7})
    assert outdated(dry(stage="synthesize")) == {
        "edges": ("4 of 4 clips", "edges.smooth is 2.0 (was 1.0)"),
        "dataset": ("2 of 2 splits", "edges has new results"),
        "train": ("trained from step 1 of 5", "edges, dataset have new results"),
        "synthesize": ("2 of 2 clips", "edges, train have new results"),
    }


def test_settings_of_the_machine_compute_nothing(drive, dry):  # noqa: F811
    change_params(paths.PARAMS, {"machine": {"device": "cuda", "threads": 700, "workers": 3}})
    assert not outdated(dry())


def test_a_new_test_video_trains_nothing(drive, dry):  # noqa: F811
    write_video("third.mp4")
    change(source={"test_videos": ["third.mp4"]})
    table = dry()
    assert table["clips"][0] == "up to 2 of 6 clips, from 1 sequence" and table["clips"][1].endswith("third.mp4 is new")
    assert table["edges"][0] == "up to 2 of 6 clips"
    assert table["train"] == UP_TO_DATE
    assert "edges@drive may run again, because clips has new results" in map(
        rerun_message, driver.prepare([Target("edges", "drive")]).steps
    )


def test_raw_files_are_named_also_after_a_scan_and_an_earlier_stage_also_after_its_run(drive, dry):  # noqa: F811
    compute("dataset")
    write_video("second.mp4", "second.mp4")
    Path("footage/first.mp4").rename("footage/third.mp4")
    raw_scan.scan("drive")
    assert dry()["clips"][1] == "third.mp4 is new; first is gone; raw files of second have changed"
    compute("clips")
    assert dry()["edges"] == ("4 of 4 clips", "clips has new results")


def test_a_setting_that_is_changed_back_takes_its_results_from_the_store(drive, dry):  # noqa: F811
    change(edges={"smooth": 2.0})
    assert compute("edges") == {"edges": 4}
    change(edges={"smooth": 1.0})
    assert outdated(dry()) == {"edges": ("taken from the store", "edges.smooth is 1.0 (was 2.0)")}


def test_pulled_clips_are_not_cut_again_and_bad_footage_is_no_work(drive, dry):  # noqa: F811
    manifest = paths.manifest(paths.stage("drive", "clips")).read_text()
    Path("footage/damaged.mp4").write_text("no video")
    assert compute("clips") == {} and paths.manifest(paths.stage("drive", "clips")).read_text() == manifest
    Path("dvc.lock").unlink()  # DVC would have written it again
    assert [*outdated(dry())] == ["evaluate", "report"]  # they name the video, whose end was for testing
    change(clips={"max_left_out": 0.0})
    with pytest.raises(InputError, match="1 of 3 sequences cannot be used"):
        dry()


def test_what_a_run_lacks_is_said(drive, dry):  # noqa: F811
    change(source={"test_frames": 0})
    with pytest.raises(InputError, match="drive has no test clips"):
        dry()
    change(source={"test_frames": 10}, train={"precision": "float16"})
    with pytest.raises(InputError, match="float16 needs a GPU"):
        dry()


def test_results_stay_in_use_without_the_weights_that_made_them(drive, dry):  # noqa: F811
    change(train={"vgg_weights": "gone.pth"})
    for is_dry in (True, False):  # it was made with other settings
        with pytest.raises(InputError, match="train.vgg_weights: gone.pth does not exist"):
            run("drive", dry=is_dry)
    lock = Path("dvc.lock")
    lock.write_text(lock.read_text().replace("vgg_weights:\n", "vgg_weights: gone.pth\n"))
    table = outdated(dry(stage="synthesize"))
    assert list(table) == ["train"] and table["train"][0] == "not checked" and "gone.pth" in table["train"][1]


def test_a_model_that_was_pulled_without_its_clips_is_not_said_to_be_trained(drive, dry):  # noqa: F811
    shutil.rmtree(paths.stage("drive", "clips"))
    table = dry()
    assert table["clips"][1] == "its output is missing, but `dvc pull` may have it"
    assert table["train"][0] == "may be computed"


@pytest.mark.parametrize("kept", ["work", "phases"])
def test_a_training_of_the_last_release_goes_on_with_other_threads(dry, capsys, monkeypatch, kept):  # noqa: F811
    open_copy(TUNED)
    shutil.copytree(f"unfinished/{kept}", paths.store() / kept)
    change_params(paths.PARAMS, {"machine": {"threads": 2}})
    update.migrate()
    assert dry("tuned", "train")["train"][0] == "resumes after step 8 of 22"
    notice.cache_clear()
    call_in_step(8, sys.exit, monkeypatch)
    assert runner.run("train", "tuned").computed == 1
    printed = capsys.readouterr().err
    assert "continues after step 8 of 22" in printed and printed.count("not equal, bit for bit") == (kept == "phases")
    assert not list(paths.store().glob("work/*"))


CHANGES = [
    lambda n: change(edges={"smooth": n / 2}),
    lambda n: change(optical_flow={"scale": 1 / n}),
    lambda n: change(dataset={"min_frames": n + 6}),
    lambda n: change(clips={"stride": n + 9}, source={"test_frames": 10 * (n > 1)}),
    lambda n: write_video(f"new{n}.mp4"),
    lambda n: next(paths.stage("drive", "edges").glob("*/edges.zip")).unlink(),
    lambda n: store_admin.prune(),
]


def test_after_any_changes_a_run_computes_what_the_dry_run_has_named(drive):
    chance = random.Random(0)
    Path("dvc.lock").unlink()  # DVC does not run here
    for _ in range(12):
        for one in chance.sample(CHANGES, 2):
            one(chance.randint(1, 3))
        steps = driver.dry_run([Target("dataset", "drive")], count_clips=True)
        computed = compute("dataset")
        assert set(computed) == {step.target.stage for step in steps if step.missing}
        for step in (step for step in steps if step.missing):
            count = computed[step.target.stage]
            assert count <= len(step.missing) if step.is_guess else count == len(step.missing)
