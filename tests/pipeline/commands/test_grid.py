import numpy as np
import pytest
from PIL import Image, ImageSequence

from pipeline.commands import grid
from pipeline.errors import InputError
from pipeline.io import video

COLOURS = [(200, 0, 0), (0, 200, 0), (0, 0, 200), (90, 90, 90)]


@pytest.fixture
def videos(tmp_path):
    """Videos of 3 to 6 frames, each of one colour that becomes brighter."""
    files = [tmp_path / f"{number}.mp4" for number in range(4)]
    for number, (path, colour) in enumerate(zip(files, COLOURS, strict=True)):
        frames = [np.full((16, 32, 3), colour, np.uint8) + np.uint8(10 * t) for t in range(3 + number)]
        video.write_mp4(path, frames, "10/1", 10)
    return files


@pytest.mark.parametrize("ending", ["mp4", "gif", "webp"])
def test_videos_fill_the_rows_in_order(tmp_path, videos, ending):
    out = tmp_path / f"grid.{ending}"
    grid.run(videos=videos, columns=2, out=out)
    if ending == "mp4":
        frames = list(video.frames(out))
        assert video.properties(out).frames_per_second == "10/1"
    else:
        with Image.open(out) as image:
            frames = [np.asarray(frame.convert("RGB")) for frame in ImageSequence.Iterator(image)]
    assert len(frames) == 3  # the shortest video
    np.testing.assert_allclose(frames[2][8::16, 16::32].reshape(4, 3), np.array(COLOURS) + 20, atol=10)


@pytest.mark.parametrize(("rate", "frames"), [(30, 30), (60, 30)])  # browsers show no more than 50 frames a second
def test_an_animation_takes_as_long_as_the_video(tmp_path, rate, frames):
    pictures = [np.full((16, 32, 3), 4 * t, np.uint8) for t in range(rate)]
    video.write_mp4(tmp_path / "a.mp4", pictures, f"{rate}/1", 10)
    grid.run(videos=[tmp_path / "a.mp4"], columns=1, out=tmp_path / "a.gif")
    with Image.open(tmp_path / "a.gif") as image:
        durations = [frame.info["duration"] for frame in ImageSequence.Iterator(image)]
    assert (len(durations), sum(durations)) == (frames, 1000)


def test_the_videos_have_to_be_alike(tmp_path, videos):
    video.write_mp4(tmp_path / "slow.mp4", [np.zeros((16, 32, 3), np.uint8)] * 3, "5/1", 10)
    with pytest.raises(InputError, match=r"slow\.mp4: has 32x16 at 5 frames/s, but .*0\.mp4 has 32x16 at 10 frames/s"):
        grid.run(videos=[videos[0], tmp_path / "slow.mp4"], columns=2, out=tmp_path / "grid.gif")
    with pytest.raises(InputError, match=r"would replace .*1\.mp4"):
        grid.run(videos=videos, columns=2, out=videos[1])


def test_the_grid_has_to_be_full(tmp_path, videos):
    with pytest.raises(InputError, match="must divide the number of videos, 3"):
        grid.run(videos=videos[:3], columns=2, out=tmp_path / "grid.gif")
