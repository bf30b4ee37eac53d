"""`new --like` for the entries of the paper, with the libraries and archives that most people have."""

import re
import shutil
from pathlib import Path

import pytest
from ruamel.yaml import YAML

from flows import driver
from pipeline import paths
from pipeline.cli.main import main
from pipeline.engine.checks import preflight
from pipeline.engine.targets import Target
from pipeline.errors import InputError
from pipeline.params.file import load
from pipeline.preprocessing import backends
from pipeline.preprocessing.clips.sources.cityscapes import TRAIN, VAL
from pipeline.project import new_dataset
from pipeline.runtime import fingerprint
from pipeline.runtime.progress import notice
from tests.conftest import PARAMS_TEXT, change_params
from tests.support.cityscapes import write_frames, write_snippet, write_usual_download

pytestmark = pytest.mark.slow

RAW = Path("raw")


@pytest.fixture(autouse=True)
def settings(project, monkeypatch):
    paths.PARAMS.write_text(PARAMS_TEXT)
    RAW.mkdir()
    notice.cache_clear()
    monkeypatch.setattr("pipeline.project.machine.count_gpus", lambda: 0)


def without(monkeypatch, *libraries):
    monkeypatch.setattr(fingerprint, "_version", lambda name: fingerprint.NOT_INSTALLED if name in libraries else "1")


def new(capsys) -> str:
    main(["new", str(RAW), "--like", "cityscapes", "--name", "city"])
    return "".join(reversed(capsys.readouterr()))


@pytest.mark.parametrize(
    ("like", "section", "missing", "chosen"),
    [
        ("cityscapes", "instances", "detectron2", "torchvision_maskrcnn"),
        ("apolloscape", "instances", "detectron2", "torchvision_maskrcnn"),
        ("dance", "pose", "pyopenpose", "detr_mediapipe"),
        ("dance", "pose", "densepose", "detr_mediapipe"),
    ],
)
def test_a_missing_library_is_replaced_and_a_comment_keeps_the_papers(
    like, section, missing, chosen, monkeypatch, capsys
):
    without(monkeypatch, missing)
    new_dataset.run(like, RAW, like)
    all_params = load(paths.PARAMS)
    ours, papers = all_params.entry(like).section(section), all_params.example(like).section(section)
    assert ours.backend == chosen and backends.check_options(ours) == ours.options
    assert ours.model_copy(update={"backend": papers.backend, "options": papers.options}) == papers
    commented = "\n".join(re.findall(r"^ +# ((?:backend|options): .*)", paths.PARAMS.read_text(), re.MULTILINE))
    assert YAML().load(commented) == {"backend": papers.backend, "options": papers.options}
    assert f"datasets.{like}.{section}.backend is {chosen}" in capsys.readouterr().err


def test_a_stored_entry_keeps_its_back_end_and_its_error_has_the_lines_to_use(monkeypatch):
    without(monkeypatch)
    new_dataset.run("cityscapes", RAW, "cityscapes")
    before = paths.PARAMS.read_text()
    assert load(paths.PARAMS).entry("cityscapes").instances.backend == "detectron2_maskrcnn"
    without(monkeypatch, "detectron2")
    driver.add_missing("cityscapes", RAW)
    assert paths.PARAMS.read_text() == before
    with pytest.raises(InputError) as error:
        preflight.require(["instances"], "cityscapes", load(paths.PARAMS))
    lines = YAML().load(
        str(error.value).partition("in datasets.cityscapes.instances:\n")[2].partition("  the weights")[0]
    )
    section = load(paths.PARAMS).entry("cityscapes").instances.model_copy(update=dict(lines))
    assert (section.backend, backends.check_options(section)["shortest_side"]) == ("torchvision_maskrcnn", 1024)


@pytest.mark.parametrize(("gpus", "batch_size"), [(0, 1), (4, 4)])
def test_the_usual_download_keeps_the_number_of_epochs(gpus, batch_size, monkeypatch, capsys):
    monkeypatch.setattr("pipeline.runtime.gpu_checks.half_precision", lambda: "bfloat16")
    write_usual_download(RAW)
    new_dataset.run("city", RAW, "cityscapes", gpus=gpus)
    entry = load(paths.PARAMS).entry("city")
    assert entry.source.single_images and entry.train.batch_size == batch_size
    assert entry.train.step_share * batch_size == pytest.approx(2 / 2975, rel=0.01)
    assert entry.segmentation_model.steps == 90_000
    assert "This is not the paper's data" in capsys.readouterr().err
    new_dataset.run("copy", Path(shutil.copytree(RAW, "other")), "city")
    assert load(paths.PARAMS).entry("copy").train == entry.train


def test_the_papers_archive_wins(capsys):
    write_usual_download(RAW)
    write_snippet(RAW, TRAIN, "ulm_000007", 0)
    write_snippet(RAW, VAL, "lindau_000000", 0)
    assert "warning" not in new(capsys)
    entry = load(paths.PARAMS).entry("city")
    assert (entry.source.single_images, entry.train.step_share) == (False, 1)


def test_the_first_run_says_that_it_lacks_a_gpu_and_logs_what_it_has_found(capfd):
    write_usual_download(RAW)
    with pytest.raises(SystemExit, match="still needs"):
        main(["run", "cityscapes", "--path", str(RAW), "--stage", "dataset"])
    assert capfd.readouterr().err.count("is made for GPUs") == 1
    (text,) = (file.read_text() for file in paths.RUNS.glob("*.log"))
    for line in ("made for GPUs", "has cityscapes now", "90,000 steps", "raw has 3 videos", "recipe is for 2048x1024"):
        assert text.count(line) == 1, line

    for option, is_on_cpu in (("", True), ("--device cuda", False)):
        notice.cache_clear()
        with pytest.raises(SystemExit):
            main(f"run cityscapes --stage dataset {option}".split())
        assert ("made for GPUs" in capfd.readouterr().err) == is_on_cpu


@pytest.mark.parametrize("like", ["cityscapes", "apolloscape"])
def test_preprocessing_an_empty_folder_says_that_the_footage_is_missing(like):
    new_dataset.run(like, RAW, like, quick=True)
    with pytest.raises(InputError, match=f"{like} footage in .*raw: docs/guide/paper.md shows the layout"):
        driver.prepare([Target("clips", like)])


def test_without_videos_new_names_the_archive_to_add(capsys):
    write_usual_download(RAW, demo_videos=0)
    expected = "has the files of leftImg8bit_trainvaltest.zip and gtFine_trainvaltest.zip: unpack leftImg8bit_demoVideo"
    with pytest.raises(SystemExit, match=expected):
        new(capsys)
    assert paths.PARAMS.read_text() == PARAMS_TEXT


@pytest.mark.parametrize("demo_videos", [0, 3])
def test_for_the_standard_download_new_names_the_fast_entry(demo_videos, capsys):
    write_usual_download(RAW, demo_videos)
    try:
        printed = new(capsys)
    except SystemExit as error:
        printed = str(error)
    assert "--like cityscapes-fast" in printed


def test_the_fast_entry_sees_as_many_windows_on_more_gpus(capsys):
    write_usual_download(RAW, demo_videos=0)
    main(["new", str(RAW), "--like", "cityscapes-fast", "--name", "city", "--gpus", "4"])
    ours, example = load(paths.PARAMS).entry("city"), load(paths.PARAMS).example("cityscapes-fast")
    expected = [(phase.steps // 2, 4) for phase in example.train.phases()]
    assert [(phase.steps, phase.batch_size) for phase in ours.train.phases()] == expected
    assert "whose motion is simulated" in capsys.readouterr().err


def test_without_labels_new_names_the_archive_to_add(capsys):
    write_usual_download(RAW)
    shutil.rmtree(RAW / "gtFine")
    with pytest.raises(SystemExit, match=r"without labels in lindau \(1\), ulm \(1\): unpack gtFine_trainvaltest.zip"):
        new(capsys)
    assert paths.PARAMS.read_text() == PARAMS_TEXT


def test_new_and_check_count_the_published_images_and_check_refuses_a_lost_label(capsys):
    write_usual_download(RAW)
    assert "Found 1 of Cityscapes' 2,975 training images." in new(capsys)
    shutil.rmtree(RAW / "gtFine/train")
    with pytest.raises(SystemExit, match="images without labels in ulm"):
        main(["check", "city"])
    assert "Found 0 of Cityscapes' 2,975" in capsys.readouterr().out


def test_the_task_street_names_the_entry():
    write_usual_download(RAW)
    with pytest.raises(SystemExit, match="use --like cityscapes"):
        main(["new", str(RAW), "--task", "street", "--name", "city"])


def test_new_warns_of_what_check_finds_in_the_list_of_files(capsys):
    write_snippet(RAW, VAL, "lindau_000000", 0)
    assert "warning: city has no sequence for training" in new(capsys).partition("weights fetch")[0]
    paths.PARAMS.write_text(PARAMS_TEXT)
    write_frames(RAW, TRAIN, "ulm_000000", range(29))
    next(RAW.rglob("lindau*_leftImg8bit.png")).write_bytes(b"")
    printed = new(capsys)
    assert "_leftImg8bit.png: is empty" in printed and "this snippet has 29 frames instead of 30" in printed


def test_a_stored_entry_with_the_usual_download_learns_of_the_setting(capsys):
    write_usual_download(RAW)
    new(capsys)
    change_params(paths.PARAMS, {"datasets": {"city": {"source": {"single_images": False}}}})
    with pytest.raises(SystemExit):  # weights are missing
        main(["check", "city"])
    assert "set source.single_images to true" in capsys.readouterr().out
