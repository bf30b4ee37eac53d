"""Entries that a person types into params.yaml."""

import errno
import os
import subprocess
from pathlib import Path

import numpy as np
import pytest

from pipeline import paths
from pipeline.__main__ import main
from pipeline.io import arrays, video
from pipeline.io.images.pixels import encode_png
from pipeline.params import yaml_file
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.planning import plan_clips
from pipeline.preprocessing.clips.sources import Footage, find_sequences
from pipeline.project import create, edit_params, new_dataset, stage_files, typed_entries
from pipeline.runtime.progress import notice
from tests.conftest import IN_PROCESS, change_params
from tests.support.new_project import new, splits
from tests.support.raw_videos import CLIPS, write_video
from tests.support.tiny_datasets import save

EXAMPLE = """\
  x:
    source: {kind: videos, path: raw}
    clips: {width: 128, height: 64, frames: 20}
    edges: {backend: canny}
"""
EDGES = "    edges: {backend: canny}\n"
LABELLED = """\
# my street
datasets:
  x:  # first try
    source: {kind: frames, path: raw, frames: images, labels: labels, palette: camvid}
    clips: {width: 32, height: 32, frames: 10}
    segmentation_model: {architecture: efficientnet_lite0, steps: 1}

machine: {threads: 1}
"""


@pytest.fixture(autouse=True)
def created(project, monkeypatch):
    monkeypatch.setattr("pipeline.project.machine.count_gpus", lambda: 0)
    for name, value in IN_PROCESS.items():
        monkeypatch.setenv(f"V2V_MACHINE_{name.upper()}", "null" if value is None else str(value))
    create.create_if_missing()
    notice.cache_clear()


def type_entries(text: str) -> None:
    paths.PARAMS.write_text(paths.PARAMS.read_text().replace("datasets: {}\n", f"datasets:\n{text}"))


def add_videos(*names: str, frames: int = 50) -> None:
    for number, name in enumerate(names):
        Path("raw", name).parent.mkdir(parents=True, exist_ok=True)
        write_video(Path(f"raw/{name}.mp4"), frames + number)


def refusal(capsys, *arguments: str) -> str:
    with pytest.raises(SystemExit) as stopped:
        main([*arguments])
    assert stopped.value.code
    return f"{stopped.value.code}{capsys.readouterr().err}"


def output(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


@pytest.mark.slow
def test_the_example_runs_and_dvc_works_afterwards():
    add_videos("a")
    type_entries(f"{EXAMPLE}\n  # not finished\n  other:\n    source: {{kind: frames}}\n    pose:\n")
    before = paths.PARAMS.read_text(), paths.DVC_YAML.read_text(), output("git", "status", "--short")
    main(["run", "x", "--dry"])
    assert before == (paths.PARAMS.read_text(), paths.DVC_YAML.read_text(), output("git", "status", "--short"))

    main(["run", "x", "--stage", "dataset"])
    assert [line.split(",")[1] for line in paths.clip_list("x").read_text().splitlines()[1:]] == ["train", "test"]
    assert (
        EXAMPLE.replace("raw}", "raw, test_frames: end}") in paths.PARAMS.read_text()
        and "\n  # not finished\n  other:" in paths.PARAMS.read_text()
    )
    assert "x" in yaml_file.read(paths.DVC_YAML)["artifacts"] and "raw" not in output("git", "status", "--short")
    change_params(paths.PARAMS, {"datasets": {"x": {"edges": {"smooth": 2.0}}}})
    status = output("dvc", "status", "clips@x", "edges@x")
    assert "datasets.x.edges" in status and "clips@x" not in status


@pytest.mark.slow
def test_a_typed_file_becomes_a_project_that_keeps_the_labels(tmp_path_factory, monkeypatch):
    monkeypatch.chdir(tmp_path_factory.mktemp("empty"))
    random = np.random.default_rng(0)
    image, label = random.integers(0, 256, (32, 32, 3), np.uint8), np.arange(32 * 32).reshape(32, 32) // 100
    for t in range(30):
        save(Path(f"raw/images/{t}.png"), np.roll(image, t, axis=1))
        if t not in range(12, 18):
            save(Path(f"raw/labels/{t}.png"), label.astype(np.uint8))
    paths.PARAMS.write_text(LABELLED)
    main(["run", "x", "--dry"])
    assert paths.PARAMS.read_text() == LABELLED and not paths.DVC_YAML.exists() and not Path(".git").exists()

    main(["run", "x", "--stage", "segmentation"])
    assert paths.PARAMS.read_text().startswith(LABELLED.partition("camvid")[0])
    assert yaml_file.read(paths.PARAMS)["machine"]["threads"] == 1 and output("git", "log")
    assert "segmentation@x" not in output("dvc", "status", "segmentation@x")
    for clip, frames in {"000000": range(10), "000010": (0, 1, 8, 9)}.items():  # wholly and partly labelled
        (file,) = paths.stage("x", "segmentation").glob(f"*_{clip}/segmentation.zip")
        assert all(np.array_equal(arrays.reading(file)["label"][t], label) for t in frames)


def test_the_palette_of_a_typed_entry_may_be_a_list_of_names(tmp_path_factory, monkeypatch):
    monkeypatch.chdir(tmp_path_factory.mktemp("empty"))
    image, label = np.random.default_rng(0).integers(0, 256, (32, 32, 3), np.uint8), np.eye(32, dtype=np.uint8)
    for t in range(30):
        save(Path(f"raw/images/{t}.png"), np.roll(image, t, axis=1))
        save(Path(f"raw/labels/{t}.png"), label)
    Path("class_names.txt").write_text("lawn\npath\n")
    paths.PARAMS.write_text(LABELLED.replace("camvid", "class_names.txt"))
    main(["run", "x", "--stage", "clips"])
    stored = arrays.reading(next(paths.stage("x", "clips").glob("*/segmentation.zip")))
    assert np.array_equal(stored["label"][0], label)
    assert [one["name"] for one in stored.attributes["palette"]["classes"]] == ["lawn", "path"]
    assert "palette" in yaml_file.read(paths.file_hashes("x"))["clips"]


def test_a_missing_top_section_is_added_for_dvc():
    before = yaml_file.read(paths.PARAMS)
    with edit_params.editing() as content:
        del content["report"]
    create.create_if_missing()
    assert yaml_file.read(paths.PARAMS) == before


def test_the_first_run_writes_which_value_is_no_instance():
    for folder, image in {"B": np.zeros((16, 16, 3)), "A": np.zeros((16, 16)), "inst": np.eye(16)}.items():
        save(Path(f"raw/train_{folder}/s/0.png"), image.astype(np.uint8))
    type_entries("  x:\n    source: {kind: paired, path: raw, palette: camvid}\n")
    (sequence,) = find_sequences(load(paths.PARAMS).entry("x").source, raw_files.names(Path("raw")))
    typed_entries.register("x")
    assert sequence.parameters["no_instance"] == load(paths.PARAMS).entry("x").source.no_instance == 0


@pytest.mark.slow
def test_an_edit_needs_only_its_footage_and_keyframes():
    add_videos("a", frames=4)
    Path("keys").mkdir()
    Path("keys/frame_0000.png").write_bytes(encode_png(255 - next(video.frames(Path("raw/a.mp4"), None))))
    type_entries("  x:\n    source: {kind: edit, path: raw/a.mp4, keys: keys, carry: look}\n    train: {steps: 1}\n")
    main(["run", "x", "--stage", "train"])
    assert paths.manifest(paths.stage("x", "train")).is_file()


@pytest.mark.parametrize("kind", ["videos", "frames", "paired", "faceforensics", "cityscapes", "apolloscape"])
def test_an_entry_gets_optical_flow_and_the_maps_that_it_names(kind):
    type_entries(f"  x:\n    source: {{kind: {kind}, path: raw}}\n    edges: {{backend: canny}}\n    pose:\n")
    entry = load(paths.PARAMS).entry("x")
    assert entry.optical_flow.backend and entry.segmentation.weights_from == "x"
    assert not (entry.segmentation.backend or entry.instances.backend or entry.pose.backend)
    assert (entry.segmentation_model.label_every == 1) == (kind == "cityscapes")


def test_completed_entries_keep_their_meaning_and_their_anchors(capsys):
    type_entries(
        "  a: &a\n    source: {kind: sample_street}\n    segmentation: {votes: 2}\n    instances:\n"
        "  b:\n    <<: *a\n    clips: {frames: 20}\n"
        "  c: &c {source: {kind: sample_street}, segmentation: {}}\n  e: *c\n  d:\n"
    )
    before = [load(paths.PARAMS).entry(name) for name in "abce"]
    assert "datasets.d.source is missing" in refusal(capsys, "check", "d")
    assert [load(paths.PARAMS).entry(name) for name in "abce"] == before and not load(paths.PARAMS).incomplete()
    assert "<<: *a" in paths.PARAMS.read_text()


def test_check_lists_all_problems_at_once(capsys):
    type_entries(
        "  x:\n    source: {kind: videos, path: nowhere, test_frame: 3}\n    clips: {width: a, hieght: 3}\n"
        "    instances: {}\n    edges: {backend: canny}\n    train: {initial_weights: gone.safetensors, steps: -1}\n"
    )
    message = refusal(capsys, "check", "x")
    for problem in ("test_frame:", "width is", "hieght:", "steps is", "needs label maps", "in nowhere", "gone.safet"):
        assert message.count(problem) == 1


@pytest.mark.parametrize(
    "expected",
    [
        {"a": "both", "b": "both"},
        {"a": "train", "test/b": "test"},
        {"train/a": "train", "val/b": "test"},
        {"train/a": "train", "val/b": None, "test/c": "test"},
        {"test/a": "both"},
    ],
)
def test_folders_decide_the_split(expected):
    add_videos(*expected, frames=3)
    type_entries(EXAMPLE)
    assert splits() == {name.replace("/", "-"): split for name, split in expected.items() if split}


def test_one_of_four_groups_is_held_out_for_good():
    add_videos(*(f"{person}/{take}" for person in "abcd" for take in "12"), frames=20)
    type_entries(EXAMPLE)
    typed_entries.register("x")
    before = splits()
    tested = [name for name, split in before.items() if split != "train"]
    assert [before[name] for name in tested] == ["test", "test"] and tested[0][0] == tested[1][0]
    add_videos(*(f"{person}/1" for person in "efghij"), frames=2)
    typed_entries.register("x")
    assert splits() == before | {f"{person}-1": "train" for person in "efghij"}


@pytest.mark.parametrize(
    ("clips", "has_clips", "expected"),
    [
        ("{}", False, (136, 240)),
        ("{crop: [200, 200]}", False, (184, 184)),
        ("{width: 256}", False, (256, 128)),
        ("{}", True, (256, 128)),
    ],
)
def test_an_entry_without_a_size_or_clips_gets_the_shape_of_its_footage(clips, has_clips, expected):
    Path("raw").mkdir()
    upright = np.random.default_rng(0).integers(0, 256, (2, 480, 270, 3), np.uint8)
    video.write_mp4(Path("raw/a.mp4"), upright, "25/1", crf=30)
    type_entries(f"  x:\n    source: {{kind: videos, path: raw, test_frames: 0}}\n    clips: {clips}\n{EDGES}")
    if has_clips:
        paths.DATA.mkdir(exist_ok=True)
        paths.clip_list("x").write_text("clip,split,sequence\na_000000,train,a\n")
    typed_entries.register("x")
    entry = load(paths.PARAMS).entry("x")
    assert (entry.clips.width, entry.clips.height) == expected


@pytest.mark.parametrize(("kind", "folder"), [("frames", "images"), ("paired", "train_B")])
def test_small_images_give_their_own_size_and_a_copy_keeps_the_size_of_its_entry(kind, folder):
    save(Path(f"raw/{folder}/s/0.png"), np.zeros((64, 48, 3), np.uint8))
    frames = ", frames: images" if kind == "frames" else ""
    type_entries(f"  x:\n    source: {{kind: {kind}, path: raw{frames}}}\n{EDGES}")
    typed_entries.register("x")
    source = load(paths.PARAMS).entry("x").source.model_dump()
    new_dataset.add("copy", {"source": source, "edges": {"backend": "canny"}}, is_copy=True)
    typed_entries.register("copy")
    sizes = [(clips.width, clips.height) for clips in (load(paths.PARAMS).entry(name).clips for name in ("x", "copy"))]
    assert sizes == [(48, 64), (256, 128)]


def test_a_later_test_video_leaves_the_training_frames_as_they_are():
    add_videos("a")
    type_entries(EXAMPLE)
    typed_entries.register("x")
    add_videos("test/b", frames=3)
    assert splits() == {"a": "both", "test-b": "test"}


@pytest.mark.parametrize(("folders", "expected"), [(["train"], ["both"]), (["train", "test"], ["train", "test"])])
def test_pairs_are_tested_at_their_end_unless_they_have_test_folders(folders, expected):
    for folder in folders:
        Path(f"raw/{folder}_B/s").mkdir(parents=True)
        Path(f"raw/{folder}_B/s/0.png").write_bytes(encode_png(np.zeros((16, 16, 3), np.uint8)))
    type_entries(EXAMPLE.replace("videos", "paired"))
    assert [*splits().values()] == expected


@pytest.mark.parametrize(
    ("frames", "cuts", "tested"),
    [
        (200, (), [range(160, 200)]),
        (5000, (), [range(4850, 5000)]),
        (50, (), [range(30, 50)]),
        (35, (), [range(20, 35)]),
        (25, (), []),
        (100, (90,), [range(70, 90)]),
    ],
)
def test_the_end_of_a_video_is_a_fifth_and_has_room_for_a_clip(frames, cuts, tested):
    clips = CLIPS.model_copy(update={"frames": 20})
    planned = plan_clips(Footage(iter(()), frames, "25/1", shots=cuts), "end", clips, "a")
    assert [clip for split, clip in planned if split == "test"] == tested and planned[0] == ("train", range(20))


@pytest.mark.slow
def test_a_later_folder_test_is_not_trained_on(monkeypatch):
    monkeypatch.setattr("pipeline.engine.checks.preflight.check", lambda *_: None)  # it would download weights
    add_videos("a")
    new("--task edges --quick")
    add_videos("test/b", frames=30)
    assert splits() == {"a": "both", "test-b": "test"}


def test_a_second_stage_is_refused(capsys):
    assert "--stage: name only the last stage" in refusal(capsys, "run", "x", "--stage", "pose", "--stage", "edges")


def test_a_full_disk_adds_a_dataset_to_both_files_or_to_none(monkeypatch, capsys):
    def full(*_: object) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    before = paths.PARAMS.read_text(), paths.DVC_YAML.read_text()
    monkeypatch.setattr(stage_files, "_dump", full)
    assert "No space left" in refusal(capsys, "new", "--like", "smoke", "--name", "x")
    assert before == (paths.PARAMS.read_text(), paths.DVC_YAML.read_text())
