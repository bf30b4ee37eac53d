"""From `vid2vid new --remove` to the report. A red square crosses a wall that passes the camera.

Most tests have a mask for each frame of the first shot, so that they need no SAM.
"""

from pathlib import Path

import av
import cv2
import numpy as np
import pytest
from PIL import Image

import vid2vid
from pipeline import paths
from pipeline.__main__ import main
from pipeline.errors import InputError
from pipeline.io import video
from pipeline.vision import visualize
from tests.conftest import IN_PROCESS, change_params
from tests.gpu_cases import run
from tests.support import hdr_video
from tests.support.edit_results import result
from tests.support.scene import passing, save, wall
from tests.support.square import EMPTY, FILMED, LENGTH, MASKS
from vid2vid_apps.shared.tracking import mask_track

OTHER_SHOT = passing(wall(1, 4) // np.uint8([4, 4, 1]), 4)


def new(option: str, frames: list[np.ndarray] = FILMED, marked=range(LENGTH)) -> list[np.ndarray]:
    video.write_mp4(Path("shot.mp4"), frames, "25/1", 4)
    save(Path("square"), {t: cv2.merge([MASKS[t]] * 3) for t in marked})
    main(["new", "shot.mp4", "--task", "edit", "--name", "shot", "--quick", option, "square"])
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    return list(video.Video("shot.mp4"))


@pytest.mark.slow
def test_a_removed_thing_leaves_the_wall_behind_it(project):
    filmed = new("--remove")
    assert not paths.keyframes("shot").exists()
    made = result()
    assert min(map(cv2.PSNR, made, EMPTY)) > 34 and max(map(cv2.PSNR, filmed, EMPTY)) < 25
    np.testing.assert_array_equal(made[:, :10], np.array(filmed)[:, :10])
    np.testing.assert_array_equal(Image.open("reports/shot/masks/square/frame_0005.png"), MASKS[5])
    assert "<h1>square removed" in Path("reports/shot/index.html").read_text()
    assert b"edited with vid2vid" in Path("reports/shot/result.mp4").read_bytes()


@pytest.mark.slow
def test_a_cut_out_has_its_mask_as_alpha_and_nothing_of_the_rest(project):
    filmed = new("--cut-out")
    result()
    main(["synthesize", "--model", "shot", "--video", "shot.mp4", "--out", "again.mov", "--lossless", "again"])
    for path in ("reports/shot/result.mov", "again.mov", "again"):
        _, image = list(vid2vid.read_video(path).stored())[5]
        colours, alpha = image.in_8_bits()
        np.testing.assert_allclose(alpha, MASKS[5], atol=1)
        assert np.abs(colours.astype(int) - filmed[5])[MASKS[5] > 0].mean() < 3 and colours[:10].max() < 3
    assert b"edited with vid2vid" in Path("reports/shot/result.mov").read_bytes()


def declare_absent(ranges: list) -> None:
    change_params(paths.PARAMS, {"datasets": {"shot": {"source": {"things": {"square": {"absent": ranges}}}}}})


@pytest.mark.slow
def test_a_blur_needs_a_mask_or_a_declaration_in_each_shot_and_refuses_other_footage(project):
    filmed = new("--blur", FILMED + OTHER_SHOT)
    change_params(paths.PARAMS, {"datasets": {"shot": {"source": {"things": {"square": {"do": "blur"}}}}}})
    visualize.save(paths.things("shot") / f"square/frame_{LENGTH + 1}.png", 0 * MASKS[0])
    with pytest.raises(AssertionError, match="square has no sure mask in frames 8, 10-11: where it is"):
        result()
    assert not list(Path().glob("reports/**/*.mp4"))
    declare_absent([LENGTH, LENGTH + 3])
    made = result()
    np.testing.assert_array_equal(made[LENGTH:], filmed[LENGTH:])
    assert not paths.warnings(Path("reports/shot")).exists()
    inside = cv2.erode(MASKS[0], np.ones((9, 9))) > 0
    for shown in (
        next(iter(video.Video("reports/shot/media/before.mp4"))),
        Image.open("reports/shot/media/0.before.jpg"),
    ):
        to_result, to_footage = (cv2.absdiff(np.asarray(shown), rgb)[inside].mean() for rgb in (made[0], filmed[0]))
        assert to_result < to_footage / 2

    model = vid2vid.load("shot")
    np.testing.assert_array_equal(list(model.translate("shot.mp4")), made)
    larger = [cv2.resize(rgb, None, fx=2, fy=2) for rgb in filmed[:LENGTH]]
    assert cv2.PSNR(cv2.resize(list(model.translate(larger))[5], None, fx=0.5, fy=0.5), made[5]) > 32
    for frames, problem in (
        (EMPTY, "marked in other footage"),
        (filmed + EMPTY, "other footage"),
        (filmed[2:], "mask of square in frame 0"),
    ):
        with pytest.raises(InputError, match=problem):
            next(model.translate(frames))

    change_params(paths.PARAMS, {"datasets": {"shot": {"source": {"things": {"face": "blur"}}}}})
    with pytest.raises(SystemExit, match="the things of shot have changed"):
        main(["synthesize", "--model", "shot", "--video", "shot.mp4", "--out", "out.mp4"])
    with pytest.raises(AssertionError, match="names face, but .*face has no mask"):
        run("shot", "clips")


@pytest.mark.slow
def test_a_mask_that_is_not_used_or_contradicts_a_declaration_is_an_error(project):
    new("--blur")
    change_params(paths.PARAMS, {"datasets": {"shot": {"source": {"things": {"square": {"do": "blur"}}}}}})
    for ranges, problem in (([[6, 9]], "absent includes frame 6, in which"), ([[8, 9]], "none of the frames")):
        declare_absent(ranges)
        with pytest.raises(AssertionError, match=problem):
            run("shot", "clips")
    declare_absent([])
    visualize.save(paths.things("shot") / "bob/frame_0000.png", MASKS[0])
    with pytest.raises(AssertionError, match="nothing is done with .*bob: add `bob: blur`"):
        run("shot", "clips")


@pytest.mark.slow
def test_an_alpha_channel_does_not_show_what_is_blurred(project):
    rgba = np.zeros((*MASKS[0].shape, 4), np.uint8)
    rgba[44:66:4, 24:46] = rgba[80:, 120:] = 0, 0, 0, 255  # black text, and a corner that stays
    Path("shot").mkdir()
    for t in range(2):
        Image.fromarray(rgba).save(f"shot/{t}.png")
    save(Path("text"), dict.fromkeys(range(2), cv2.merge([MASKS[0]] * 3)))
    main(["new", "shot", "--task", "edit", "--name", "shot", "--quick", "--blur", "text"])
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    result()
    main(["synthesize", "--model", "shot", "--video", "shot", "--out", "again.mov", "--lossless", "again"])
    for path in ("again.mov", "again"):
        _, alpha = next(iter(vid2vid.read_video(path).stored()))[1].in_8_bits()
        assert alpha[:75].max() == 0 and alpha[80:, 120:].min() == 255
    vid2vid.write_video("python.mov", vid2vid.load("shot").translate("shot"), like="shot")
    assert not vid2vid.read_video("python.mov").format.has_alpha


@pytest.mark.slow
def test_one_mask_is_followed_once_whatever_is_done_with_it(project, monkeypatch):
    new("--remove", marked=[4])
    assert min(map(cv2.PSNR, result(), EMPTY)) > 32
    monkeypatch.setattr(mask_track, "start_tracker", None)
    change_params(paths.PARAMS, {"datasets": {"shot": {"source": {"things": {"square": "#2060ff"}}}}})
    save(paths.keyframes("shot"), {1: cv2.circle(list(video.Video("shot.mp4"))[1], (140, 12), 6, (250, 250, 0), -1)})
    made = result()
    np.testing.assert_allclose(np.median(made[7][MASKS[7] > 0], axis=0), (32, 96, 255), atol=15)
    np.testing.assert_allclose(made[7, 12, 128], (250, 250, 0), atol=15)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        ("--blur nowhere.png", "--blur nowhere.png: no such folder or file"),
        ("--blur shot.mp4", "needs a mask as an image"),
        ("--blur car.png", "car.png needs the number of its frame in its name, 0 to 7"),
        ("--blur car_99.png", "car_99.png needs the number of its frame"),
        ("--remove frame_1.png", "frame_1.png looks like a photo"),
        ("--remove empty_1.png", "empty_1.png is empty"),
        ("--remove cropped_1.png", "cropped_1.png is 96x96, but the frames are 160x96"),
        ("--remove car_1.png --blur car_2.png", "another thing is called car already"),
    ],
)
def test_a_bad_mask_adds_no_data_set(project, arguments, problem):
    video.write_mp4(Path("shot.mp4"), FILMED, "25/1", 18)
    mask = cv2.merge([MASKS[1]] * 3)
    files = {"frame_1": FILMED[1], "empty_1": 0 * mask, "cropped_1": mask[:, :96]} | dict.fromkeys(
        ["car", "car_1", "car_2", "car_99"], mask
    )
    for name, rgb in files.items():
        visualize.save(Path(f"{name}.png"), rgb)
    with pytest.raises(SystemExit, match=problem):
        main(["new", "shot.mp4", "--task", "edit", "--name", "shot", *arguments.split()])
    assert "shot:" not in paths.PARAMS.read_text() and not paths.things("shot").exists()


def write_screen(path: str, pixels: str) -> None:
    """Writes a lossless video of a screen that is brighter than white.

    Its text is, too, so 8-bit RGB shows none of it.
    """
    scale, dtype = (4, np.uint16) if "10" in pixels else (1, np.uint8)
    luma = np.full(MASKS[0].shape, 100 * scale, dtype)
    luma[20:90, :70] = 254 * scale
    luma[44:66:4, 24:46] = 238 * scale
    with av.open(path, "w") as file:
        stream = file.add_stream("ffv1", 25, width=luma.shape[1], height=luma.shape[0], pix_fmt=pixels)
        for _ in range(2):
            planes = np.concatenate([luma, np.full_like(luma[: len(luma) // 2], 128 * scale)])
            frame = av.VideoFrame(luma.shape[1], luma.shape[0], pixels)
            for plane, values in zip(
                frame.planes, np.split(planes.ravel(), [luma.size, luma.size * 5 // 4]), strict=True
            ):
                np.frombuffer(plane, dtype).reshape(plane.height, -1)[:, : plane.width] = values.reshape(
                    plane.height, -1
                )
            file.mux(stream.encode(frame))
        file.mux(stream.encode())


def contrast_of_text(path: str) -> float:
    """Returns by how much the rows of the text differ from those between them, in levels of the file's luma or red."""
    if Path(path).is_dir():
        values = cv2.imread(str(next(Path(path).iterdir())), cv2.IMREAD_UNCHANGED)[..., 0].astype(float)
    else:
        frame = next(video.Video(path).decoded())
        plane = frame.planes[0]
        values = (
            np.frombuffer(plane, "u2" if frame.format.components[0].bits > 8 else "u1")
            .reshape(plane.height, -1)
            .astype(float)
        )
    return abs(values[44:66:4, 24:46].mean() - values[46:68:4, 24:46].mean())


@pytest.mark.parametrize(
    ("option", "pixels"), [("--blur", "yuv420p"), ("--remove", "yuv420p10le"), ("--cut-out", "yuv420p")]
)
@pytest.mark.slow
def test_over_exposed_text_is_gone_from_what_is_hidden(project, option, pixels):
    write_screen("shot.mkv", pixels)
    mask = MASKS[7] if option == "--cut-out" else MASKS[0]
    save(Path("thing"), dict.fromkeys(range(2), cv2.merge([mask] * 3)))
    main(["new", "shot.mkv", "--task", "edit", "--name", "shot", "--quick", option, "thing"])
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    result()
    main(["synthesize", "--model", "shot", "--video", "shot.mkv", "--out", "again.mov", "--lossless", "again"])
    vid2vid.write_video("python.mp4", np.stack(list(vid2vid.load("shot").translate("shot.mkv"))), like="shot.mkv")
    assert contrast_of_text("shot.mkv") >= 16
    with pytest.raises(SystemExit, match="an export of shot would show what thing hides"):
        main(["export", "shot", "model"])
    assert not Path("model").exists()
    written = [*map(str, Path("reports/shot").glob("result.m*")), "again.mov", "again", "python.mp4"]
    written += ["reports/shot/media/before.mp4"] * (option != "--cut-out")
    assert [
        path
        for path in written
        if contrast_of_text(path) > 1 and not (option == "--cut-out" and path.endswith("result.mp4"))
    ] == []


def test_masks_that_are_counted_from_one_get_their_frames(project):
    video.write_mp4(Path("shot.mp4"), FILMED, "25/1", 4)
    save(Path("square"), [cv2.merge([mask] * 3) for mask in MASKS], first=1)
    main(["new", "shot.mp4", "--task", "edit", "--name", "shot", "--quick", "--blur", "square"])
    np.testing.assert_array_equal(np.asarray(Image.open("data/shot.things/square/frame_0000.png"))[..., 0], MASKS[0])


def test_inverted_masks_and_those_of_the_whole_frame_are_refused(project):
    video.write_mp4(Path("shot.mp4"), FILMED, "25/1", 4)
    visualize.save(Path("all_0.png"), np.full_like(MASKS[0], 255))
    bust = cv2.ellipse(0 * MASKS[0], (80, 70), (60, 65), 0, 0, 360, 255, -1)  # 63 % of the frame
    visualize.save(Path("bust_0.png"), bust)
    visualize.save(Path("inverted_0.png"), ~bust)
    with pytest.raises(SystemExit, match="all_0.png covers the whole frame"):
        main(["new", "shot.mp4", "--task", "edit", "--name", "shot", "--remove", "all_0.png"])
    visualize.save(Path("bars_0.png"), np.pad(~MASKS[3][12:-12], ((12, 12), (0, 0))))
    for file in ("inverted_0.png", "bars_0.png"):
        with pytest.raises(SystemExit, match=f"{file} seems to be inverted"):
            main(["new", "shot.mp4", "--task", "edit", "--name", "shot", "--blur", file])
    main(["new", "shot.mp4", "--task", "edit", "--name", "shot", "--quick", "--blur", "bust_0.png"])


@pytest.mark.slow
def test_the_terminal_and_the_report_say_that_hdr_becomes_sdr(project, capsys):
    hdr_video.write(Path("shot.mkv"), np.full((*MASKS[0].shape, 3), 0.5), curve=16)
    visualize.save(Path("square_0.png"), MASKS[0])
    main(["new", "shot.mkv", "--task", "edit", "--name", "shot", "--quick", "--blur", "square_0.png"])
    assert "but results are SDR" in capsys.readouterr().err
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    result()
    assert "but results are SDR" in (paths.stage("shot", "report") / "index.html").read_text()
