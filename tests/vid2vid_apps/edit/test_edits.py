"""From `vid2vid new --task edit` to the report, with a few steps of training."""

import json
from pathlib import Path

import cv2
import numpy as np
import pytest
from PIL import Image

import vid2vid
from pipeline import params, paths
from pipeline.__main__ import main
from pipeline.engine import raw_scan
from pipeline.io import folders, manifest, video
from pipeline.params.file import load
from tests.conftest import IN_PROCESS, change_params
from tests.gpu_cases import in_order, run
from tests.support.edit_results import result
from tests.support.scene import painted, passing, save, wall
from vid2vid_apps.edit.clips import find_sequences

pytestmark = pytest.mark.slow

FIRST, SECOND = passing(wall(0, 20), 20), passing(wall(1, 6) // np.uint8([4, 4, 1]), 6)
"""Two shots."""
TRUE = passing(painted(wall(0, 20)), 20)


def new(*arguments: str, steps: int = 2, carry: str = "look") -> None:
    main(["new", *arguments, "--task", "edit", "--name", "shot", "--quick"])
    train = {"steps": steps, "generator": {"width": 8}, "augmentation": {"crop": [32, 32]}}
    change_params(
        paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"shot": {"train": train, "source": {"carry": carry}}}}
    )


def test_one_keyframe_edits_its_shot_and_no_other(project, capsys):
    video.write_mp4(Path("shot.mp4"), FIRST + SECOND, "60/1", 10)
    filmed = list(video.Video("shot.mp4"))
    new("shot.mp4")
    assert sorted(file.name for file in paths.keyframes("shot").iterdir()) == [
        f"frame_{t:04d}.png" for t in (2, 10, 17, 22)
    ]
    with pytest.raises(AssertionError, match="shot.keys has no edited frame yet"):
        run("shot", "clips")

    keyframe = np.where((TRUE[10] != FIRST[10]).any(axis=-1, keepdims=True), TRUE[10], filmed[10])
    Image.fromarray(keyframe).save(paths.keyframes("shot") / "frame_0010.png")
    made = result()
    np.testing.assert_array_equal(made[10], keyframe)
    np.testing.assert_array_equal(made[20:], filmed[20:])
    assert min(cv2.PSNR(made[t], TRUE[t]) for t in range(20)) > 33 and cv2.PSNR(FIRST[0], TRUE[0]) < 24
    assert video.properties(Path("reports/shot/result.mp4")) == video.properties(Path("shot.mp4"))
    shown = np.array(list(video.Video("reports/shot/result.mp4")), float)
    assert abs((shown - filmed)[:, 60:].mean()) < 0.2
    page = Path("reports/shot/index.html").read_text()
    assert "and 20 of 26 follow" in page and "frames 20 to 25 stay as they are" in capsys.readouterr().err
    assert (
        "not edited: frame_0002.png, frame_0017.png, frame_0022.png" in page
        and "Frames 20 to 25 stay as they were filmed" in page
    )

    # The exported model finds the keyframe by its content, also in a copy that begins later.
    main(["export", "shot", "model"])
    model = vid2vid.load("model")
    assert np.abs(np.array(list(model.translate("shot.mp4")), int) - made).max() <= 1
    np.testing.assert_array_equal(list(model.translate(iter(filmed[7:14])))[3], keyframe)
    main(["synthesize", "--model", "model", "--video", "shot.mp4", "--out", "out.mov"])
    assert len(list(model.generate(SECOND[:2]))) == 2
    said = capsys.readouterr().err
    assert "keyframes that are used: 1 of 1, in frames 3" in said and "the network alone applies the look" in said

    before = {file: file.read_bytes() for file in paths.keyframes("shot").iterdir()}
    main(["keys", "shot", "--add", "2", "--frame", "10"])
    added = {*paths.keyframes("shot").glob("*.png")} - before.keys()
    assert (
        len(added) == 2
        and max(added).name > "frame_0019.png"
        and all(file.read_bytes() == old for file, old in before.items())
    )
    for command in ("play shot", "export shot web --onnx", "synthesize --model shot --clip shot_000000 --out x.mp4"):
        with pytest.raises(SystemExit, match="is an edit"):
            main(command.split())


def test_paint_on_a_grade_trains_nothing_and_is_corrected_in_a_draft(project, capsys):
    def graded(rgb):
        return cv2.add(rgb, (20, 0, -15, 0))

    true = passing(painted(graded(wall(0, 20))), 8)
    new(str(save(Path("plate"), FIRST[:8])), "--edited", str(save(Path("keys"), {3: true[3]})), carry="auto")
    made, said = result(), capsys.readouterr()
    assert "the keyframe at frame 3 has a grade and paint in 1 region" in said.err and "nothing to train" in said.out
    assert min(map(cv2.PSNR, made, true)) > 40 and Path("reports/shot/grade.cube").is_file()
    (place,) = json.loads((paths.stage("shot", "evaluate") / "metrics.json").read_text())["coverage_of"]
    assert place == "paint at (84, 40) in frame 3" and place in Path("reports/shot/index.html").read_text()

    main(["export", "shot", "model"])
    np.testing.assert_array_equal(list(vid2vid.load("model").translate("plate")), made)
    other_take = wall(2, 0)
    assert cv2.PSNR(next(vid2vid.load("model").translate([other_take])), graded(other_take)) > 45

    main(["keys", "shot", "--frame", "6"])
    draft = paths.keyframes("shot") / "frame_0006.png"
    np.testing.assert_array_equal(Image.open(draft), made[6])
    Image.fromarray(made[6]).save(draft, compress_level=1)
    run("shot", "clips")
    assert "not edited: frame_0006.png" in capsys.readouterr().err
    Image.fromarray(cv2.circle(made[6].copy(), (30, 70), 6, (20, 20, 240), -1)).save(draft)
    np.testing.assert_allclose(result()[0, 70, 42], (20, 20, 240), atol=8)


def test_new_paint_does_not_train_the_look_again(project):
    look = cv2.applyColorMap(FIRST[1], cv2.COLORMAP_JET)[:, ::-1].copy()
    new(str(save(Path("plate"), FIRST[:6])), "--edited", str(save(Path("keys"), {1: look})), carry="auto")
    run("shot", *in_order(["train"]))
    before = manifest.keys(paths.stage("shot", "train"))
    save(paths.keyframes("shot"), {4: TRUE[4]})
    np.testing.assert_allclose(result()[2, 40, 86], (230, 20, 20), atol=8)
    assert manifest.keys(paths.stage("shot", "train")) == before


def test_a_pair_is_learned_from_and_its_last_fifth_is_scored(project):
    for part, frames in {"A": FIRST, "B": [cv2.add(rgb, (30, 0, -20, 0)) for rgb in FIRST]}.items():
        save(Path(f"pair/train_{part}/seq1"), frames)
    new("pair", steps=200)
    assert (
        len(result()) == 4
        and max(row["first_frame"] for row in manifest.clips(paths.stage("shot", "clips"), "train")) == 15
    )
    scores = json.loads((paths.stage("shot", "evaluate") / "metrics.json").read_text())
    assert scores["unedited"]["psnr"] == pytest.approx(10 * np.log10(255**2 / ((30**2 + 20**2) / 3)), abs=0.1)
    assert scores["vid2vid"]["psnr"] > scores["unedited"]["psnr"] + 10


def test_a_folder_of_frames_comes_out_with_its_numbers(project):
    save(Path("plate"), FIRST[:4], first=1001)
    new("plate", "--edited", str(save(Path("keys"), {1002: TRUE[1]})))
    run("shot", *in_order(["train"]))
    main(["synthesize", "--model", "shot", "--video", "plate", "--out", "r.mov", "--lossless", "out"])
    made = vid2vid.read_video("out")
    assert made.numbers == [1001, 1002, 1003, 1004] and len(vid2vid.read_video("r.mov")) == 4
    np.testing.assert_array_equal(list(made)[1], TRUE[1])


def test_a_changed_keyframe_changes_the_table_that_dvc_watches(project):
    save(Path("frames"), FIRST, first=1)
    # only one of them is edited
    new("frames", "--edited", str(save(Path("all"), [*FIRST[:4], TRUE[4], *FIRST[5:]], first=1)))
    assert [file.name for file in paths.keyframes("shot").iterdir()] == ["take2_0005.png"]
    before = paths.files_table("shot").read_text()
    save(paths.keyframes("shot"), {5: 255 - TRUE[4]})
    raw_scan.scan("shot")
    assert paths.files_table("shot").read_text() != before


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        (["shot.mp4", "--edited", "short.mp4"], "short.mp4 has 6 frames of 160x96, but the footage has 20"),
        (["shot.mp4", "--edited", "nowhere"], "nowhere: no such folder or file"),
        (["shot.mp4", "--edited", "same"], "same has no edited frame of this footage"),
        (["same/take2_0003.png"], "an edit needs one video, or a folder of images"),
    ],
)
def test_bad_input_adds_no_data_set(project, arguments, problem):
    video.write_mp4(Path("shot.mp4"), FIRST, "25/1", 10)
    video.write_mp4(Path("short.mp4"), SECOND, "25/1", 10)
    save(Path("same"), {3: list(video.Video("shot.mp4"))[3]})
    with pytest.raises(SystemExit, match=problem):
        new(*arguments)
    assert "shot:" not in paths.PARAMS.read_text() and not paths.keyframes("shot").exists()


def test_an_edit_sorts_its_subfolders_by_number(project):
    for number, rgb in zip((1, 2, 10), FIRST, strict=False):
        Path(f"shot/part{number}").mkdir(parents=True)
        Image.fromarray(rgb).save(f"shot/part{number}/0.png")
    new("shot")
    source = load(paths.PARAMS).entry("shot").source
    (sequence,) = find_sequences(source, folders.list_files(Path("shot")))
    assert sequence.files == tuple(f"part{number}/0.png" for number in (1, 2, 10))


def test_defaults_depend_on_their_effect_and_stored_flags_are_false_if_absent():
    def parameters(**settings):
        common = {"kind": "edit", "path": "a.mp4", "truth": "b.mp4", "truth_keys": 2, "frames_per_second": 25.0}
        return find_sequences(params.Edit(**common, scene_threshold=None, **settings), ["a.mp4"])[0].parameters

    assert parameters(keys="keys")["carry"] == "auto"
    assert "carry" not in parameters(keys="keys", carry="look") | parameters(keys=None)
    for settings, stored in [
        ({"do": "remove"}, {"do": "remove", "shadow": True}),
        ({"do": "remove", "shadow": False}, {"do": "remove"}),
        ({"do": "cut_out"}, {"do": "cut_out", "steady": True}),
        ({"do": "colour", "steady": False}, {"do": "colour"}),
        ({"do": "blur"}, {"do": "blur"}),
    ]:
        assert parameters(keys="keys", things={"a": settings})["things"] == [("a", stored)]
        assert params.Thing.from_key_fields(stored).as_settings() == settings
