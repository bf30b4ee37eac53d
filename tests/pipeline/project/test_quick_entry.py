"""--quick for the entries of the paper."""

from pathlib import Path

import pytest

from flows import driver
from pipeline import paths, weights
from pipeline.cli.main import main
from pipeline.engine.needed_weights import names_of_weights
from pipeline.engine.replacements import REPLACEMENTS
from pipeline.errors import InputError
from pipeline.params.file import GPU_ENTRIES, load
from pipeline.preprocessing import backends
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import find_sequences
from pipeline.preprocessing.clips.sources.cityscapes import DEMO, TRAIN, VAL
from pipeline.project import add_dataset, create, new_dataset
from pipeline.runtime.progress import notice
from tests.conftest import change_params
from tests.support.cityscapes import write_frames, write_snippet, write_usual_download

pytestmark = pytest.mark.slow

RAW = Path("raw")


@pytest.fixture(autouse=True)
def settings(project, monkeypatch):
    paths.PARAMS.write_text(create.new_params())
    RAW.mkdir()
    notice.cache_clear()
    monkeypatch.setattr("pipeline.project.machine.count_gpus", lambda: 0)


@pytest.mark.parametrize("name", GPU_ENTRIES)
def test_a_quick_entry_needs_no_fetch_no_build_and_no_gpu(name, capsys):
    main(["new", str(RAW), "--like", name, "--quick"])
    add_dataset.warn_of_cpu(name)
    all_params, printed = load(paths.PARAMS), "".join(capsys.readouterr())
    assert all(weights.table()[used].comes_when_needed for used in names_of_weights(name, all_params))
    assert not {section.backend for section in backends.chosen(all_params.entry(name))} & {"ptlflow", *REPLACEMENTS}
    assert all_params.entry(name).train.total_steps == 400
    assert "made for GPUs" not in printed
    assert ("FlowNet2 -> " in printed) == (name != "cityscapes-fast")


def test_only_a_few_sequences_of_each_split_are_used():
    for number in range(3):
        write_snippet(RAW, TRAIN, f"ulm_00000{number}", 0)
        write_snippet(RAW, VAL, f"lindau_00000{number}", 0)
    new_dataset.run("city", RAW, "cityscapes", quick=True)
    source = load(paths.PARAMS).entry("city").source.model_copy(update={"max_train": 1})
    cities = [sequence.name.partition("_")[0] for sequence in find_sequences(source, raw_files.names(RAW))]
    assert sorted(cities) == ["lindau", "lindau", "ulm"]


def test_long_videos_get_a_stride_and_the_steps_stay(capsys):
    write_usual_download(RAW, demo_videos=1)
    write_frames(RAW, DEMO, "stuttgart_01_000000", range(1200))
    new_dataset.run("city", RAW, "cityscapes", quick=True)
    entry = load(paths.PARAMS).entry("city")
    assert (entry.source.single_images, entry.clips.stride, entry.train.total_steps) == (True, 60, 400)
    assert "step_share" not in capsys.readouterr().err


def test_a_full_entry_without_results_is_saved_and_replaced_once():
    write_snippet(RAW, TRAIN, "ulm_000000", 0)
    new_dataset.run("cityscapes", RAW, "cityscapes")
    change_params(paths.PARAMS, {"datasets": {"cityscapes": {"train": {"seed": 77}}}})
    full = paths.PARAMS.read_text()
    driver.add_missing("cityscapes", None, quick=True)
    assert load(paths.PARAMS).entry("cityscapes").train.total_steps == 400
    quick = paths.PARAMS.read_text()
    driver.check_options("cityscapes", None, None, dry=True, trial=False, sync=False, quick=True)
    driver.add_missing("cityscapes", RAW, quick=True)
    assert paths.PARAMS.read_text() == quick
    assert (paths.RUNS / "params-before-quick-cityscapes.yaml").read_text() == full


def test_a_full_entry_with_results_stays_and_the_advised_command_works():
    write_snippet(RAW, TRAIN, "ulm_000000", 0)
    new_dataset.run("cityscapes", RAW, "cityscapes")
    full = load(paths.PARAMS).entry("cityscapes")
    paths.stage("cityscapes", "clips").mkdir(parents=True)
    with pytest.raises(InputError, match="has results") as refused:
        new_dataset.run("cityscapes", RAW, "cityscapes", quick=True)
    main(str(refused.value).partition(": vid2vid ")[2].split())
    second = load(paths.PARAMS).entry("cityscapes-quick")
    assert (second.source.path, second.segmentation.weights_from) == ("raw", "cityscapes-quick")
    assert load(paths.PARAMS).entry("cityscapes") == full


@pytest.mark.parametrize("command", ["new raw --like edges", "run edges --path raw", "run cityscapes --dry"])
def test_quick_is_never_ignored(command):
    with pytest.raises(SystemExit, match="--quick"):
        main([*command.split(), "--quick"])
    assert not load(paths.PARAMS).datasets()


def test_the_full_form_can_be_added_beside_the_quick_one():
    write_snippet(RAW, TRAIN, "ulm_000000", 0)
    new_dataset.run("cityscapes", RAW, "cityscapes", quick=True)
    new_dataset.run("full", RAW, "cityscapes")
    full = load(paths.PARAMS).entry("full")
    assert (full.clips.width, full.source.max_train, full.segmentation.weights_from) == (2048, None, "full")


def test_another_dataset_with_the_name_of_an_entry_is_not_replaced():
    new_dataset.run("dance", None, "smoke")
    before = paths.PARAMS.read_text()
    assert not load(paths.PARAMS).is_for_gpus("dance")
    with pytest.raises(InputError, match="already has a dataset dance"):
        new_dataset.run("dance", RAW, "dance", quick=True)
    assert paths.PARAMS.read_text() == before
