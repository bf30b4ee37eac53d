"""Maps beside the footage: which files belong together, and how they are cut and scaled."""

from fractions import Fraction
from pathlib import Path

import numpy as np
import pytest

import vid2vid
from pipeline.__main__ import main
from pipeline.io import video
from pipeline.io.video import lossless
from pipeline.io.video.encoding import encoding
from pipeline.io.video.planes import PRORES
from pipeline.maps.conditions.maps import Maps
from pipeline.preprocessing.clips import clip_files
from pipeline.preprocessing.clips.given_maps import finding
from tests.support import streets
from tests.support.given_maps import OPTIONS, as_images
from tests.support.new_project import empty_project, new  # noqa: F401
from tests.support.raw_videos import write
from tests.support.small_datasets import build
from tests.support.video_frames import SOFT_EDGES, pan

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("footage", "depth"),
    [
        ("{}.mp4", "{}_depth.mp4"),
        ("{}_rgb.MP4", "{}-Depth.mkv"),
        ("videos/{}.mp4", "depth/{}.npy"),
        ("{}/video.mp4", "{}/depth.mp4"),
        ("{}/1.mp4", "depth/{}/1.mp4"),
        ("{}.mp4", "{}_depth/0.png"),
        ("images/{}/0.jpg", "depth/{}/0.npy"),
        ("{}/0.jpg", "{}/0_depth.png"),
        ("{}/rgb/0.jpg", "{}/depth/0.png"),
    ],
)
def test_a_map_belongs_only_to_its_own_footage(footage, depth):
    sequences = {name: footage.format(name) for name in "abc"}
    maps = {name: sorted({depth.format(name).replace("0", t) for t in "01"}) for name in "ab"}
    files = [*sequences.values(), *maps["a"], *maps["b"]]
    assert finding.find_map_names(files) == ["depth"]
    assert finding.find_by_name("depth", sequences, files) == maps


def test_a_map_that_suits_two_videos_belongs_to_neither():
    assert finding.find_by_name("depth", {"a": "train/1.mp4", "b": "test/1.mp4"}, ["depth/1.mp4"]) == {}


@pytest.mark.parametrize(
    ("footage", "others", "found"),
    [
        ("b.mp4", ["depth/a.mp4", "depth/c.npy", "depth/d.npy"], None),
        ("day/a.mp4", ["a.mp4", "a_depth.mp4"], None),
        ("a.mp4", ["a_depth.mkv", "a_depth.mp4", "depth/a/thumb.jpg"], ["a_depth.mkv"]),
        ("rgb/1.png", ["depth/1.png", "depth/2.png", "depth/intrinsics.npy"], ["depth/1.png", "depth/2.png"]),
    ],
)
def test_stray_files_are_not_taken_for_a_map(footage, others, found):
    assert finding.find_by_name("depth", {"x": footage}, [footage, *others]).get("x") == found


def millimetres(count):
    """Blocks of 2x2 pixels, so that halving them is exact. Some are unknown."""
    values = np.random.default_rng(0).integers(500, 60_000, (count, 24, 48)).astype(np.uint16)
    values[:, :5] = 0
    return values.repeat(2, axis=1).repeat(2, axis=2)


def stored():
    build("x", {})
    return np.concatenate([clip["depth"][..., 0] for clip in vid2vid.open_dataset("x", frames=5)])


@pytest.mark.parametrize(
    "save",
    [
        lambda depth: as_images("raw/depth/a", depth),
        lambda depth: np.save("raw/a_depth.npy", depth[:, ::2, ::2]),
        lambda depth: lossless.write(Path("raw/a_depth.mkv"), depth, Fraction(16)),
        lambda depth: lossless.write(Path("raw/a_depth.mkv"), depth[::2], Fraction(8)),
    ],
)
def test_depth_follows_the_bars_the_empty_frames_and_the_rate_of_its_video(save):
    depth, bars = millimetres(24), ((0, 0), (16, 16), (0, 0))
    write("a", np.pad(np.concatenate([0 * pan(4), pan(20)]), (*bars, (0, 0))))
    save(np.pad(depth, bars))
    new(f"{OPTIONS} --fps 8")
    np.testing.assert_array_equal(stored(), depth[4::2, ::2, ::2])


def test_a_map_is_not_misplaced_on_old_clips_that_do_not_say_their_crop(monkeypatch):
    bars, write_clip = ((0, 0), (16, 16), (0, 0)), clip_files.write
    write("a", np.pad(pan(5), (*bars, (0, 0))))
    np.save("raw/a_depth.npy", np.pad(millimetres(5), bars))
    new(OPTIONS)

    def without_crop(frames, folder, footage, attributes, **options):
        del attributes["crop"]
        return write_clip(frames, folder, footage, attributes, **options)

    monkeypatch.setattr(clip_files, "write", without_crop)
    with pytest.raises(AssertionError, match=r"too old to say how depth must be cropped: .*--recompute clips"):
        stored()


def test_scaling_invents_no_depth_and_unknown_pixels_are_black():
    depth = np.full((5, 66, 132), np.nan, np.float32)
    depth[:, 20:, :61], depth[:, 20:, 61:], depth[:, 50:] = 4, 2, 1
    as_images("raw/rgb", pan(5, width=132, height=66))
    np.save("raw/depth.npy", depth)
    new(OPTIONS)
    np.testing.assert_array_equal(np.unique(stored()), [1, 2, 4, np.nan])
    main(["export-dataset", "x", "out", "--for", "diffusion"])
    control = next(video.frames(next(Path("out/train/depth").iterdir())))
    assert control[[0, 12, 12, 23], [0, 0, 47, 0], 0].tolist() == [0, 0, 85, 255]


@pytest.mark.parametrize("pattern", ["raw/a/depth/{}.png", "raw/a/rgb/{}_depth.png"])
def test_depth_images_are_no_footage(pattern):
    as_images("raw/a/rgb", pan(5))
    streets.write(pattern, millimetres(5).__getitem__, range(5))
    new(OPTIONS)
    np.testing.assert_array_equal(stored(), millimetres(5)[:, ::2, ::2])


def test_a_map_of_another_length_is_refused(capsys):
    write("a", pan(10))
    write("a_depth", pan(10))
    new(OPTIONS)
    write("a_depth", pan(9))
    with pytest.raises(AssertionError, match="a_depth.mp4: has 9 frames, but a.mp4 has 10"):
        stored()
    with pytest.raises(SystemExit, match="1"):
        main(["check", "x"])
    assert "a_depth.mp4: has 9 frames" in capsys.readouterr().out


def test_a_map_that_nobody_has_asked_for_does_not_stop_the_run(capsys):
    write("a", pan(10))
    write("a_depth", pan(9))
    assert new("--task edges --clip-frames 5").extra_maps == {}
    assert "the depth maps are not used: raw/a_depth.mp4: has 9 frames" in capsys.readouterr().err


def test_a_video_of_10_bits_is_a_picture_of_the_depth():
    write("a", pan(5))
    ramp = np.tile(np.linspace(0, 255, 96).astype(np.uint8)[:, None], (48, 1, 3))
    with encoding(Path("raw/a_depth.mov"), Fraction(16), 0, generated=False, format=PRORES) as append:
        for _ in range(5):
            append(ramp)
    new(OPTIONS)
    assert stored().max() > 60_000
    np.testing.assert_allclose(Maps.of_clip("x", "a_000000").picture(0).astype(int), ramp[1::2, 1::2], atol=4)


def test_the_control_video_of_a_table_is_the_control_of_the_export():
    write("a", pan(5))
    write("other", pan(5, seed=1))
    write("a_pose", pan(5, seed=2))
    Path("raw/metadata.csv").write_text("video,control_video\na.mp4,other.mp4")
    assert [*new("--task edges --for diffusion --size 96x48 --clip-frames 5").extra_maps] == ["control", "given_pose"]
    build("x", SOFT_EDGES)
    main(["export-dataset", "x", "out", "--for", "diffusion"])
    assert '"control_video": "control/a_000000.mp4"' in Path("out/train/metadata.jsonl").read_text()
    exported, given = (list(video.frames(Path(file))) for file in ("out/train/control/a_000000.mp4", "raw/other.mp4"))
    np.testing.assert_array_equal(exported, given)
