"""Bars, fades and empty frames."""

import shutil

import cv2
import numpy as np
import pytest
from PIL import Image

from pipeline import paths
from pipeline.context import StageContext
from pipeline.inference import video_maps
from pipeline.io import arrays, manifest, video
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files, trimming
from pipeline.preprocessing.clips.clips import run_sequence
from pipeline.preprocessing.clips.sources import find_sequences, open_sequence
from pipeline.project import new_from_footage
from pipeline.vision.boxes import Box
from tests.conftest import REPOSITORY
from vid2vid_apps.edit import new as new_edit


def scene(count: int, height: int = 72, width: int = 96) -> np.ndarray:
    """A camera pans over coloured patches."""
    coarse = np.random.default_rng(0).integers(40, 250, (8, 24, 3)).astype(np.uint8)
    wide = cv2.resize(coarse, (width + count, height), interpolation=cv2.INTER_LINEAR)
    return np.stack([wide[:, t : t + width] for t in range(count)])


def with_bars(frames: np.ndarray, top=0, bottom=0, left=0, right=0, black=0) -> np.ndarray:
    return np.pad(frames, [(0, 0), (top, bottom), (left, right), (0, 0)], constant_values=black)


def faded(frames: np.ndarray, shares: np.ndarray, to: int = 0) -> np.ndarray:
    return np.rint(to + (frames.astype(float) - to) * shares[:, None, None, None]).astype(np.uint8)


@pytest.mark.parametrize("black", [0, 16])
@pytest.mark.parametrize("bars", [(12, 12, 0, 0), (0, 0, 81, 79), (0, 20, 0, 0), (0, 0, 6, 0), (10, 14, 100, 100)])
def test_bars_on_any_side_are_found_in_a_compressed_video(tmp_path, bars, black):
    video.write_mp4(tmp_path / "a.mp4", with_bars(scene(10), *bars, black), "25/1", crf=23)
    found = trimming.find(video.frames(tmp_path / "a.mp4"))
    assert (found.picture, found.kept.all(), found.other_bars) == (Box(bars[2], bars[0], 96, 72), True, [])


def test_subtitles_are_cut_off_with_their_bar():
    frames = with_bars(scene(10, 144, 256), 30, 30)
    for frame in frames:
        cv2.putText(frame, "Where are we going now?", (20, 194), cv2.FONT_HERSHEY_SIMPLEX, 0.5, (255, 255, 255))
    assert trimming.find(frames).picture == Box(0, 30, 256, 144)


def test_a_black_backdrop_and_a_night_sky_are_no_bars():
    y, x = np.mgrid[:72, :96]
    for visible in (np.hypot(y - 36, x - 48) < 25, y > 25 + 8 * np.sin(x / 7)):
        assert trimming.find(scene(10) * visible[..., None]).picture == Box(0, 0, 96, 72)


def test_bars_that_fade_to_white_or_touch_a_black_road_are_found():
    y, x = np.mgrid[:72, :96]
    frames = scene(60) * (y < 40 + x / 5)[..., None]
    frames = faded(with_bars(frames, 12, 12), np.interp(range(60), [0, 20], [0, 1]), 255)
    assert trimming.find(frames).picture == Box(0, 12, 96, 72)


def test_the_way_of_a_pole_before_a_black_backdrop_is_no_picture_between_bars():
    frames = np.zeros((24, 48, 64, 3), np.uint8)
    for t, frame in enumerate(frames):
        frame[:, t + 8 : t + 16] = 255
    assert trimming.find(frames).picture == Box(0, 0, 64, 48)


def test_a_plain_wall_beside_bars_stays():
    frames = scene(48)
    frames[:, :24] = 30
    assert trimming.find(with_bars(frames, left=12, right=12)).picture == Box(12, 0, 96, 72)


def test_a_ball_that_comes_nearer_does_not_fade_in():
    y, x = np.mgrid[:144, :192]
    frames = [
        np.where(np.hypot(y - 72, x - 96) < 6 + t / 2, 20, 200).astype(np.uint8)[..., None].repeat(3, axis=-1)
        for t in range(100)
    ]
    assert trimming.find(frames).kept.all()


def test_a_logo_in_a_bar_and_a_title_card_are_left_out():
    frames = with_bars(scene(40, 144, 256), 30, 30)
    frames[:, 5:30, 220:250] = 255
    frames[30:, 30:] = 0
    for frame in frames[30:]:
        cv2.putText(frame, "THE END", (70, 110), cv2.FONT_HERSHEY_SIMPLEX, 0.8, (255, 255, 255))
    found = trimming.find(frames)
    assert (found.picture, np.flatnonzero(found.kept).tolist()) == (Box(0, 30, 256, 144), [*range(30)])


def test_bars_of_one_shot_are_listed():
    found = trimming.find([*scene(48), *with_bars(scene(24, 72, 40), left=28, right=28)])
    assert (found.picture, found.other_bars) == (found.whole, [*range(48, 72)])


@pytest.mark.parametrize("to", [0, 255])
@pytest.mark.parametrize(
    ("times", "shares", "kept"),
    [
        ([0, 10], [0, 1], [*range(10, 60)]),
        ([0, 10], [0.1, 1], [*range(10, 60)]),  # it does not begin with an empty frame
        ([34, 54], [1, 0], [*range(35)]),
        ([20, 26, 32], [1, 0.05, 1], [*range(21), *range(32, 60)]),
        ([4, 5, 49, 50], [0, 1, 1, 0], [*range(5, 50)]),  # cuts from and to nothing
        ([29, 30], [0.15, 1], [*range(60)]),  # from night to day
        ([0, 59], [0.6, 1], [*range(60)]),  # a cloud passes
    ],
)
def test_fades_and_empty_frames_are_found(times, shares, kept, to):
    frames = with_bars(faded(scene(60), np.interp(range(60), times, shares), to), left=20, right=20)
    assert np.flatnonzero(trimming.find(frames).kept).tolist() == kept


@pytest.fixture
def edited(project):
    """Frames 10 to 69 of a scene, with fades and bars."""
    shutil.copy(REPOSITORY / "params.yaml", paths.PARAMS)
    return with_bars(faded(scene(90), np.interp(range(90), [0, 10, 69, 79], [0, 1, 1, 0])), left=16, right=48)


@pytest.mark.slow
def test_clips_have_neither_bars_nor_fades(edited, project):
    video.write_mp4(project / "film.mp4", edited, "25/1", crf=10)
    new_from_footage.run("mine", project / "film.mp4", "edges", quick=True)
    entry = load(paths.PARAMS).entry("mine")
    (project / "out").mkdir()
    run_sequence(*find_sequences(entry.source, ["film.mp4"]), project, entry.clips, StageContext(project / "out"))
    rows = manifest.read_table(paths.clips_table(project / "out"))
    assert (rows[0]["first_frame"], rows[-1]["first_frame"] + rows[-1]["num_frames"]) == (10, 70)
    for row in rows:
        stored = arrays.reading(project / "out" / row["clip"] / "frames.zip")["rgb"][:]
        assert np.array_equal(
            stored, np.stack([*video.frames(project / "film.mp4")])[row["first_frame"] :][: len(stored), :, 16:112]
        )


@pytest.mark.slow
def test_an_empty_video_among_others_is_left_out(edited, project, capsys):
    (project / "raw").mkdir()
    for name, frames in (("film", edited), ("slug", edited * 0)):
        video.write_mp4(project / "raw" / f"{name}.mp4", frames, "25/1", crf=10)
    new_from_footage.run("mine", project / "raw", "edges", quick=True)
    assert "slug: all frames are empty" in capsys.readouterr().out


@pytest.mark.slow
def test_labels_are_cropped_and_left_out_with_their_frames(edited, project):
    for t, rgb in enumerate(edited):
        label = np.full(rgb.shape[:2], 11, np.uint8)
        label[:, 16:112] = t % 11
        for folder, pixels in (("images", rgb), ("labels", label)):
            (project / "raw" / folder).mkdir(parents=True, exist_ok=True)
            Image.fromarray(pixels).save(project / "raw" / folder / f"{t}.png")
    new_from_footage.run("mine", project / "raw", "street", quick=True)
    (sequence,) = find_sequences(load(paths.PARAMS).entry("mine").source, raw_files.names(project / "raw"))
    assert [np.unique(frame.label).tolist() for frame in open_sequence(sequence, project / "raw").frames] == [
        [t % 11] for t in range(10, 70)
    ]


def test_the_keys_of_an_edit_have_the_bars_and_are_in_no_fade(edited, project):
    video.write_mp4(project / "film.mp4", edited, "25/1", crf=10)
    new_edit.run("mine", project / "film.mp4", None, quick=True)
    keys = {file.name: Image.open(file).size for file in paths.keyframes("mine").iterdir()}
    assert keys == dict.fromkeys(["frame_0016.png", "frame_0040.png", "frame_0063.png"], (160, 72))


def test_a_model_that_was_trained_without_bars_does_not_see_those_of_another_video(tmp_path):
    preprocessing = Preprocessing(width=96, height=72, face_crop=None, stages={}, cut_bars=True)
    scaled = video_maps.ScaledVideo(
        iter(with_bars(scene(5), 20, 20)), MapKind(EdgeCondition()), preprocessing, tmp_path
    )
    assert np.array_equal([rgb for rgb, _ in scaled.read(0)], scene(5))
