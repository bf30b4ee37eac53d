"""Opens small projects that earlier releases made, and computes their stages again.

tests/releases/README.md describes them.
"""

import json
import os
import shutil
from pathlib import Path
from typing import Any
from unittest.mock import Mock, patch

import numpy as np
import pandas as pd
import pytest
from safetensors.numpy import load_file

import vid2vid
from flows import update
from flows.run import run
from pipeline import applications, paths
from pipeline.commands.export_model import export
from pipeline.context import StageContext
from pipeline.engine.cache import stage_outputs
from pipeline.engine.job_kinds import job_kind
from pipeline.engine.plan import Job, plan
from pipeline.engine.stages import STAGES
from pipeline.engine.workers import multi_gpu, worker
from pipeline.errors import InputError
from pipeline.inference import provenance, synthesize
from pipeline.io import arrays, captions, manifest
from pipeline.io.images.pixels import decode_jpeg
from pipeline.io.store import Store
from pipeline.maps.conditions import extra
from pipeline.params.file import Params, load
from pipeline.runtime import user_code
from tests.conftest import change_params
from tests.support.stored_projects import (
    BASE,
    CUSTOM,
    DRIVE,
    FILM,
    LABELLED,
    PLACE,
    RANKS,
    STORED,
    STREETS,
    TUNED,
    TYPED,
    Stored,
    as_released,  # noqa: F401
    open_copy,
    open_unfinished,
    unpacked,
)
from tests.support.training_runs import call_in_step
from tests.support.training_runs import files as read_files

PIXELS = 0.1
"""The largest mean difference of stored pictures, in levels of 255.
Other processors only round single pixels differently."""
ENCODED = 2.0
"""The same for video files, in which one different pixel changes the noise of the compression everywhere."""
TINY_NETWORKS = 5.0
"""Trainings may differ this many times as much: their networks of 4 channels amplify rounding errors."""
LAST_FLOW_LOSS = 15.0
"""The same for the training of `base`. On another processor, its one optical flow loss differs by 2.2 %."""
OPENCV_4_FLOW = 4.0
"""The same for optical flow that was stored with OpenCV 4. That rounds positions to 1/32 pixel when it warps."""
EXPORTS = unpacked("exports")
COMPARED = [
    (stored, stage)
    for stored in STORED
    for stage in ["clips"] * (stored == STREETS) + stored.unchanged_stages()
    if (stored, stage) != (STREETS, "segmentation_model") and stored not in (DRIVE, RANKS, TYPED)  # these add no case
]
ATTRIBUTES = ("first_frame", "box", "keys", "stays", "coverage")
"""Attributes of array files that are results. Most others say how the file was made."""
NO_RESULTS = (provenance.FILE, "remarks.txt", "warnings.txt")
"""Their wording may change without a new version."""


def jobs(stage: str, stored: Stored, all_params: Params) -> list[Job]:
    return plan(STAGES[stage], stored.name, all_params, Store(paths.store())).jobs


@pytest.mark.slow
@pytest.mark.parametrize("stored", STORED, ids=str)
def test_an_update_computes_nothing_again(project, stored):
    """If this fails, people's trainings would start anew.

    Raise the version of a stage only if its results have changed.
    """
    expected = ["clips", "dataset", "train", "synthesize", "evaluate", "report"]
    assert set(expected[: expected.index(stored.last_stage) + 1]) <= set(stored.stages())
    all_params = open_copy(stored)
    stage_outputs.adopt_outputs(stored.name)
    checked_again = applications.needs(stored.application, all_params.entry(stored.name).source).versions
    unproven = {"dataset", "train"} if stored == STREETS else ()  # it has neither dvc.lock nor made_by.json
    for stage in {"clips", *stored.unchanged_stages()} - {*checked_again, *unproven}:
        keys = {job.key for job in jobs(stage, stored, all_params)}
        assert keys == set(stage_outputs.keys_in(paths.stage(stored.name, stage))), stage


@pytest.mark.slow
@pytest.mark.parametrize(("stored", "stage"), COMPARED, ids=str)
def test_results_are_those_of_the_same_version(project, stored, stage):
    """If this fails, raise the version of the stage, or keep its results as they were.

    Each stage reads the stored results of earlier ones, so rounding errors do not add up.
    """
    all_params, folder = open_copy(stored), paths.stage(stored.name, stage)
    if stage == "clips":
        stage_outputs.adopt_outputs(stored.name)
    # its model is too large to be stored, so the labels that it predicts are compared
    if stage == "segmentation" and stored == STREETS:
        (training,) = jobs("segmentation_model", stored, all_params)
        worker.call(training, paths.stage(stored.name, "segmentation_model"))
    computed = {}
    for number, job in enumerate(jobs(stage, stored, all_params)):
        out = project / f"job{number}"
        out.mkdir()
        worker.call(job, out)
        place = job_kind(STAGES[stage]).folder(folder, job.name)
        computed |= {place / file.relative_to(out): file for file in out.rglob("*")}
    is_training = stage in ("train", "train_image_generator")
    slack = TINY_NETWORKS if is_training and stored != STREETS else 1.0
    if (stored, stage) == (BASE, "train"):
        slack = LAST_FLOW_LOSS
    if stage == "optical_flow" and stored.release.startswith("0."):
        slack = OPENCV_4_FLOW
    written_by_runner = [paths.manifest(folder), folder / captions.FILE, folder / paths.EXTRA_MAPS]
    written_by_runner += [paths.all_clips(folder), paths.left_out(folder)]
    written_by_runner += folder.glob(f"*/{extra.FILE}")
    readable = (file for file in sorted(folder.rglob("*")) if file.suffix in READERS and file.name not in NO_RESULTS)
    files = [file for file in readable if file not in written_by_runner]
    for file in files:
        assert file in computed, f"{file} is no longer written"
        assert_close(READERS[file.suffix](computed[file]), READERS[file.suffix](file), file.as_posix(), slack=slack)
    if not files:
        assert folder / "index.html" in computed, "the release has stored nothing to compare"
        assert_shows_test_clips(computed[folder / "index.html"], stored)


def assert_shows_test_clips(page: Path, stored: Stored) -> None:
    """Checks a page that was stored without its media."""
    clips = manifest.clips(paths.stage(stored.name, "clips"), "test")
    assert clips and all(row["clip"] in page.read_text() for row in clips)


@pytest.mark.slow
def test_a_run_ends_with_the_main_scores_beside_a_baseline(project, monkeypatch, capsys):
    open_copy(BASE)
    monkeypatch.setattr("flows.run.Scheduler.run", Mock())  # the copy has no DVC repository
    assert run("base", "report") == 0
    table = capsys.readouterr().out.splitlines()
    scores = json.loads((paths.stage("base", "evaluate") / "metrics.json").read_text())
    assert any(line.split()[:3] == ["vid2vid", "copy", "first"] for line in table)
    (psnr,) = (line.replace("*", "").split()[2:4] for line in table if line.startswith("PSNR"))
    assert psnr == [f"{scores[method]['psnr']:.2f}" for method in ("vid2vid", "copy_first_frame")]
    assert any(line.startswith("On later frames of the training videos (16 frames), ") for line in table)


def test_given_depth_keeps_its_range(project):
    all_params, folder = open_copy(LABELLED), paths.stage(LABELLED.name, "extra_maps")
    file = folder / "depth" / extra.FILE
    file.unlink()
    plan(STAGES["extra_maps"], LABELLED.name, all_params, Store(paths.store())).kind.add_files(folder)
    assert_close(json.loads(file.read_text()), json.loads((LABELLED.folder / file).read_text()), file.as_posix())


def test_captions_by_time_keep_their_frames(project):
    all_params, folder = open_copy(FILM), paths.stage(FILM.name, "clips")
    stage_outputs.adopt_outputs(FILM.name)
    (folder / captions.FILE).unlink()
    plan(STAGES["clips"], FILM.name, all_params, Store(paths.store())).kind.add_files(folder)
    assert (folder / captions.FILE).read_text() == (FILM.folder / folder / captions.FILE).read_text()


def test_a_filter_keeps_the_same_clips(project):
    all_params, folder = open_copy(CUSTOM), paths.stage(CUSTOM.name, "clips")
    stage_outputs.adopt_outputs(CUSTOM.name)
    kind = plan(STAGES["clips"], CUSTOM.name, all_params, Store(paths.store())).kind
    all_clips = manifest.read_table(paths.all_clips(folder))
    assert kind.apply_filters(all_clips) == manifest.read(folder) != all_clips


@pytest.mark.slow
def test_an_exported_edit_recognizes_its_keys():
    """At a key, the result is the footage plus the change of the key, although the release read the footage
    too dark.
    """
    footage = np.array(list(vid2vid.read_video(EXPORTS / "0.2.0/footage/edit.mp4")))
    made = np.array(list(vid2vid.load(EXPORTS / "0.2.0/exported_edit").translate(footage)))
    for t in (2, 8):
        part = read_arrays(EXPORTS / f"0.2.0/data/edit/clips/edit_{t:06d}/part.zip")
        change = part["first_edited"][0].astype(int) - part["first_source"][0]
        assert_close(made[t], (footage[t] + change).clip(0, 255).astype(np.uint8), f"frame {t}: rgb")


@pytest.mark.slow
def test_a_model_with_real_frames_is_not_exported_after_an_exclusion(project):
    open_copy(PLACE)
    clip = manifest.clips(paths.stage(PLACE.name, "clips"), "train")[0]["clip"]
    change_params(paths.PARAMS, {"datasets": {PLACE.name: {"dataset": {"exclude": [clip]}}}})
    with pytest.raises(InputError, match=r"may hold real frames of the clips in dataset\.exclude"):
        export(PLACE.name, Path("again"), onnx=False, size=None)
    assert not Path("again").exists()


@pytest.mark.slow
def test_an_exported_place_and_person_give_frames_of_their_footage():
    example = dict(np.load(EXPORTS / "0.4.0/exported_street/example.npz"))
    street = vid2vid.load(EXPORTS / "0.4.0/exported_street")
    maps = {name: example[name] for name in ("label", "instance", "edge")}
    assert next(street.generate(maps, full_size=True)).shape == (64, 128, 3)
    footage = np.array(list(vid2vid.read_video(EXPORTS / "0.4.0/footage/person.mp4")))[:4]
    made = np.array(list(vid2vid.load(EXPORTS / "0.4.0/exported_person").translate(footage)))
    assert np.abs(made.astype(int) - footage).mean() < 6


@pytest.mark.slow
def test_an_exported_custom_generator_gives_the_stored_frames(project):
    open_copy(CUSTOM)
    real, stored = (
        read_arrays(paths.stage(CUSTOM.name, stage) / "south_1_000000/frames.zip")["rgb"]
        for stage in ("clips", "synthesize")
    )
    model = vid2vid.load("exported", generator="generators/recurrent.py")
    assert_close(np.array(list(model.translate(real))), stored, "rgb")


@pytest.mark.slow
def test_an_export_of_0_14_gives_the_frames_of_a_newer_one_with_its_weights(project):
    """It saved some arguments of the custom generator only in made_by.json."""
    open_copy(CUSTOM)
    shutil.copy(EXPORTS / "0.14.0/exported/generator.safetensors", "exported")
    real = read_arrays(paths.stage(CUSTOM.name, "clips") / "south_1_000000/frames.zip")["rgb"]
    models = (
        vid2vid.load(folder, generator="generators/recurrent.py")
        for folder in ("exported", EXPORTS / "0.14.0/exported")
    )
    np.testing.assert_array_equal(*([*model.translate(real)] for model in models))


@pytest.mark.slow
def test_a_new_export_of_a_stored_custom_generator_holds_its_import(project, capsys):
    open_copy(CUSTOM, updated=False)
    export(CUSTOM.name, Path("again"), onnx=False, size=None)
    assert "train.generator.code lacks generators/blocks.py" in capsys.readouterr().err
    shutil.rmtree("generators")
    file = Path("again/own_files/generators/recurrent.py")
    vid2vid.load("again", generator=file)
    assert user_code.imported_files(file) == [project / file.with_name("blocks.py")]


@pytest.mark.slow
def test_a_stopped_custom_generator_resumes_to_the_stored_weights(project, monkeypatch):
    open_copy(CUSTOM, updated=False)
    shutil.copytree("unfinished", paths.store(), dirs_exist_ok=True)
    shutil.rmtree(paths.stage(CUSTOM.name, "train"))
    update.migrate()
    all_params = load(paths.PARAMS)
    call_in_step(2, lambda: pytest.fail("a saved step is trained again"), monkeypatch)
    (job,) = jobs("train", CUSTOM, all_params)
    (out := project / "out").mkdir()
    worker.call(job, out)
    new, old = (
        paths.networks(folder) / "generator.safetensors" for folder in (out, CUSTOM.folder / "data/custom/train")
    )
    assert_close(read_weights(new), read_weights(old), "weights")


@pytest.mark.slow
def test_a_stopped_training_resumes_to_the_stored_weights(project, monkeypatch):
    all_params = open_unfinished(TUNED)
    call_in_step(8, lambda: pytest.fail("a saved step is trained again"), monkeypatch)
    (job,) = jobs("train", TUNED, all_params)
    (out := project / "out").mkdir()
    worker.call(job, out)
    new, old = (read_weights(folder / "generator.safetensors") for folder in (paths.networks(out), Path("finished")))
    assert_close(new, old, "weights")


@pytest.mark.slow
def test_the_export_of_a_typed_entry_gives_the_stored_frames():
    real, stored = (
        read_arrays(TYPED.folder / paths.stage(TYPED.name, stage) / "second_000000/frames.zip")["rgb"]
        for stage in ("clips", "synthesize")
    )
    assert_close(np.array(list(vid2vid.load(TYPED.folder / "exported").translate(real))), stored, "rgb")


@pytest.mark.slow
def test_two_processes_finish_the_stored_training(project):
    all_params = open_unfinished(RANKS, "methods")
    method = next(job for job in jobs("methods", RANKS, all_params) if job.name == "each_alone-0")
    assert Store(paths.store()).unfinished() == {method.key}
    (out := project / "methods").mkdir()
    with patch.dict(os.environ):
        multi_gpu.start_processes(method, stall_seconds=None, context=StageContext(out))
    new, old = (paths.networks(folder) for folder in (out, RANKS.folder / "data/ranks/methods/pix2pix_hd-0"))
    assert_close(*(read_weights(folder / "generator.safetensors") for folder in (new, old)), "weights")
    losses = [pd.read_csv(paths.losses(folder.parent)) for folder in (new, old)]
    pd.testing.assert_frame_equal(*(table[:5] for table in losses))  # the saved steps

    # Each process has generated one of the two test clips. One process alone gives the same files.
    shutil.rmtree(next(method.context.work.glob("videos-*")))
    (alone := project / "alone").mkdir()
    worker.call(method, alone)
    videos = [
        {name: data for name, data in read_files(out).items() if "_0000" in name}
        for out in (project / "methods", alone)
    ]
    assert videos[0] == videos[1] and len(videos[0]) == 4


@pytest.mark.slow
def test_an_interrupted_method_keeps_its_finished_videos(project, monkeypatch):
    method = next(job for job in jobs("methods", RANKS, open_copy(RANKS)) if job.name == "vid2vid-0")
    generated, run_clip = [], synthesize.run_clip

    def fail_in_second_clip(clips, *arguments, **options):
        run_clip(clips, *arguments, **options)
        generated.append(clips.name)
        assert len(generated) != 2

    monkeypatch.setattr(synthesize, "run_clip", fail_in_second_clip)
    assert [worker.compute(method).state for _ in range(2)] == ["failed", "computed"]
    assert generated == ["first_000010", "second_000010", "second_000010"]
    for clip in generated:
        new, old = method.store.path(method.key), paths.stage(RANKS.name, "methods") / method.name
        assert_close(*(read_arrays(folder / clip / "frames.zip") for folder in (new, old)), clip)


@pytest.mark.slow
def test_a_stored_training_keeps_its_key_with_automatic_checkpointing(project):
    before = [job.key for stage in ("train", "methods") for job in jobs(stage, RANKS, open_copy(RANKS))]
    change_params(paths.PARAMS, {"datasets": {RANKS.name: {"train": {"checkpointing": "auto"}}}})
    assert [job.key for stage in ("train", "methods") for job in jobs(stage, RANKS, load(paths.PARAMS))] == before


@pytest.mark.slow
def test_an_exported_model_of_photographs_animates_one():
    driver = np.array(list(vid2vid.read_video(EXPORTS / "0.16.0/footage/person/test/b.mp4")))[:2]
    model = vid2vid.load(EXPORTS / "0.16.0/exported").with_reference(driver[0])
    frames = np.array(list(model.translate(driver)))
    assert np.abs(frames.astype(int) - driver).mean() < np.abs(driver[:, :, ::-1].astype(int) - driver).mean() / 2


def read_arrays(path: Path) -> dict[str, Any]:
    stored = arrays.reading(path)
    attributes = {name: value for name, value in stored.attributes.items() if name in ATTRIBUTES}
    return {**attributes, **{name: stored[name][:] for name in stored.names()}}


def read_references(path: Path) -> dict[str, np.ndarray]:
    """Pictures are decoded, because one different pixel changes all later bytes."""
    return {
        name: decode_jpeg(one) if name.startswith(("jpeg_", "png_")) else one for name, one in np.load(path).items()
    }


def read_weights(path: Path) -> dict[str, np.ndarray]:
    """Each layer, and all together.
    The flow head is only compared in the latter: it began with zeros, where rounding errors count most.

    Leaves out biases: before a normalization, they have no effect, and follow rounding errors alone.
    """
    weights = {name: weight for name, weight in sorted(load_file(path).items()) if not name.endswith("bias")}
    layers = {name: weight for name, weight in weights.items() if "flow_head" not in name}
    return {**layers, "all": np.concatenate([weight.ravel() for weight in weights.values()])} if weights else {}


READERS = {
    ".zip": read_arrays,
    ".npz": read_references,
    ".mp4": lambda path: np.array(list(vid2vid.read_video(path))),
    ".safetensors": read_weights,
    ".json": lambda path: json.loads(path.read_text()),
    ".txt": Path.read_text,
    ".csv": lambda path: pd.read_csv(path).to_dict("list"),
    ".parquet": lambda path: pd.read_parquet(path).to_dict("list"),
}


def assert_close(new: Any, old: Any, name: str, *, slack: float = 1.0) -> None:
    """Processors round differently, which can change single pixels and weights a little."""
    if isinstance(old, dict) and "deviations" in old:  # other Gaussians can make the same mixture
        assert_close(moments(new), moments(old), name)
    elif isinstance(old, dict):
        for key in old:
            assert_close(new[key], old[key], f"{name}: {key}", slack=slack)
    elif isinstance(old, list | np.ndarray) and np.asarray(old).dtype.kind in "fiub" and np.size(old):
        assert np.shape(new) == np.shape(old), name
        if np.isnan(old).all():  # an empty column
            assert np.isnan(new).all(), name
            return
        difference = np.nanmean(np.abs(np.asarray(new, dtype=float) - np.asarray(old, dtype=float)))
        assert difference < slack * tolerance(np.asarray(old), name), name
    elif isinstance(old, list):
        for number, (one, other) in enumerate(zip(new, old, strict=True)):
            assert_close(one, other, f"{name}: {number}", slack=slack)
    else:
        assert new == (pytest.approx(old, rel=0.02, abs=1e-3) if isinstance(old, float) else old), name


def moments(mixture: dict[str, list]) -> np.ndarray:
    """Returns the mean and the standard deviation of a mixture of Gaussians."""
    weights, means, deviations = (np.array(mixture[key]) for key in ("weights", "means", "deviations"))
    mean = weights @ means
    return np.array([mean, np.sqrt(weights @ (deviations**2 + (means - mean) ** 2))])


def tolerance(old: np.ndarray, name: str) -> float:
    """Returns the largest mean difference that is allowed."""
    if old.dtype == np.uint8 and old.ndim >= 3 and old.shape[-1] == 3:
        return ENCODED if name.endswith(".mp4") else PIXELS
    if name.endswith(": coverage"):  # it is stored with three decimals, and processors round the last one differently
        return 0.001
    values = old.astype(float)
    single = np.isfinite(values).sum() == 1  # in a column of losses.csv
    scale = (0.1 * np.nanmean(np.abs(values)) if single else np.nanstd(values)) + 1e-6
    # The gradient of the last step amplifies rounding errors: with ATEN_CPU_CAPABILITY=default, released code is off by
    # 0.033.
    return (0.05 if name.endswith("generator_gradient") else 0.02) * scale
