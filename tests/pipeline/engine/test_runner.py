"""What a stage publishes if something fails, or changes while it runs."""

import shutil
from pathlib import Path
from unittest.mock import Mock

import pytest

from pipeline import paths
from pipeline.engine import raw_scan, runner
from pipeline.engine.cache import stage_outputs, store_admin
from pipeline.engine.workers.dispatch import Observer
from pipeline.errors import InputError
from pipeline.io import manifest, video
from pipeline.io.store import Store
from tests.conftest import IN_PROCESS, change_params
from tests.support.dry_runs import change
from tests.support.stored_projects import DRIVE, as_released, open_recomputed  # noqa: F401
from tests.support.training_runs import files

CLIPS, EDGES = paths.stage("drive", "clips"), paths.stage("drive", "edges")


@pytest.fixture(autouse=True)
def drive(project):
    open_recomputed(DRIVE)
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    raw_scan.scan("drive")


def run_while(stage, action):
    """Runs a stage, and calls `action` when it has been planned."""
    observer = Observer()
    observer.planned = lambda jobs: action()
    return runner.run(stage, "drive", observer)


def add_video(name, frames=None):
    first = list(video.frames(DRIVE.folder / "footage/first.mp4"))
    video.write_mp4(Path("footage", name), frames or first[::-1], "15/1", 18)
    return first


def drop_a_clip():
    manifest.write(CLIPS, manifest.read(CLIPS)[1:])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("action", "cause"),
    [
        (lambda: change(edges={"smooth": 3.0}), r"edges.smooth is 3.0 \(was 2.0\)"),
        (lambda: change(edges={"smoth": 3.0}), "params.yaml: .*smoth"),
        (drop_a_clip, "clips has new results"),
    ],
    ids=["setting", "mistake", "input"],
)
def test_after_a_change_during_the_run_the_old_output_and_the_new_result_stay(action, cause):
    change(edges={"smooth": 2.0})
    before, read = files(EDGES), {file: file.read_bytes() for file in (paths.PARAMS, paths.manifest(CLIPS))}
    with pytest.raises(InputError, match=f"edges@drive is not recorded, .*: {cause}.*; its result is cached"):
        run_while("edges", action)
    assert files(EDGES) == before
    store_admin.prune()
    for file, content in read.items():
        file.unlink()
        file.write_bytes(content)
    summary = runner.run("edges", "drive")
    assert (summary.computed, summary.reused) == (0, 4) and files(EDGES) != before


def test_other_settings_may_change_during_the_run():
    change(edges={"smooth": 2.0})
    others = {"machine": {"threads": 3, "device": "cuda"}, "datasets": {"drive": {"train": {"steps": 400}}}}
    assert run_while("edges", lambda: change_params(paths.PARAMS, others)).computed == 4


@pytest.mark.slow
def test_a_video_that_changes_during_the_run_leaves_no_result():
    frames = add_video("fourth.mp4")
    add_video("third.mp4", frames + frames[-1:])
    raw_scan.scan("drive")
    stored, before = set(Store(paths.store()).keys()), files(CLIPS)
    with pytest.raises(InputError, match="clips@drive is not recorded, because third.mp4 changed while it ran"):
        run_while("clips", lambda: add_video("third.mp4", frames + frames[-2:]))
    assert len(set(Store(paths.store()).keys()) - stored) == 1 and files(CLIPS) == before

    raw_scan.list_raw_files("drive", dry=True)
    with pytest.raises(InputError, match="third.mp4 changed after the last scan: run `vid2vid scan drive`"):
        runner.run("clips", "drive")
    raw_scan.scan("drive")
    assert run_while("clips", lambda: add_video("fifth.mp4")).computed == 1


def test_the_old_output_stays_if_jobs_fail_or_the_new_one_cannot_be_built(monkeypatch):
    change(edges={"smooth": 2.0})
    before = files(EDGES.parent)
    with monkeypatch.context() as patch:
        patch.setattr("pipeline.io.arrays.Writer.append", Mock(side_effect=InputError("no")))
        assert len(runner.run("edges", "drive").failed) == 4
    monkeypatch.setattr(Store, "link", Mock(side_effect=KeyboardInterrupt))
    with pytest.raises(KeyboardInterrupt):
        runner.run("edges", "drive")
    assert files(EDGES.parent) == before


@pytest.mark.slow
def test_clips_that_are_left_out_are_counted_and_listed_also_if_none_remains():
    still = add_video("still.mp4")[:1] * 20
    add_video("still.mp4", still)
    change(clips={"max_repeated": 0.5})
    raw_scan.scan("drive")
    summary = runner.run("clips", "drive")
    left_out = [row["clip"] for row in manifest.read_left_out(CLIPS)]
    assert summary.left_out == len(left_out) > 0 and all(clip.startswith("still") for clip in left_out)

    before = files(CLIPS)
    for length, name in enumerate(("first.mp4", "second.mp4"), 1):  # copies would count once
        add_video(name, still + still[:length])
    raw_scan.scan("drive")
    table = Path("runs/clips-drive.left_out.csv")
    with pytest.raises(InputError, match=rf"every clip is left out \(\d+: .*\); {table} lists them"):
        runner.run("clips", "drive")
    assert {row["clip"].partition("_")[0] for row in manifest.read_table(table)} == {"first", "second", "still"}
    assert files(CLIPS) == before


def test_a_stage_that_only_links_needs_no_footage():
    keys = stage_outputs.keys_in(CLIPS)
    shutil.rmtree("footage")
    shutil.rmtree(CLIPS)
    assert runner.run("clips", "drive").reused == 2 and stage_outputs.keys_in(CLIPS) == keys
    change(clips={"stride": 50})
    with pytest.raises(InputError, match="drive still needs:\n  videos footage in footage"):
        runner.run("clips", "drive")
