"""Results of other methods, as their programs save them."""

import json
import shlex
from pathlib import Path

import numpy as np
import pytest

from pipeline.__main__ import main
from pipeline.commands.score.image_series import split_series
from pipeline.vision import visualize

FRAMES = np.random.default_rng(0).integers(0, 250, (8, 16, 16, 3), np.uint8)


def save(pattern, frames):
    for t, rgb in enumerate(frames):
        visualize.save(Path(pattern.format(t)), rgb)


@pytest.mark.parametrize(
    ("result", "other"),
    [
        ("{}_synthesized_image", "{}_input_label"),
        ("{}_fake_B", "{}_real_A"),
        ("fake_B_{}", "real_A_{}"),
        ("{}", "{}_mask"),
    ],
)
def test_inputs_beside_results_are_refused_with_a_pattern_that_works(tmp_path, monkeypatch, capsys, result, other):
    monkeypatch.chdir(tmp_path)
    for name in "ab":
        save(f"real/{name}/{{}}.png", FRAMES)
        save(f"fake/{name}/{result}.png", FRAMES + 5)
        save(f"fake/{name}/{other}.png", 255 - FRAMES)
    for folder in ("fake/a", "fake"):
        with pytest.raises(SystemExit, match="fake/a has several series of images") as error:
            main(["score", "real", folder, "--only", "psnr"])
    main(["score", "real", shlex.split(str(error.value))[-1], "--only", "psnr"])
    assert json.loads(capsys.readouterr().out)["fake"]["psnr"] == pytest.approx(20 * np.log10(255 / 5), abs=1e-3)


@pytest.mark.parametrize("names", [("run", "walk"), ("clip1", "clip2"), ("a_000040", "a_000120", "b_000007")])
def test_recordings_in_one_folder_are_separate_videos(names):
    videos = {name: [Path(f"{name}_{t:04d}.png") for t in range(17)] for name in names}
    assert split_series(Path(), "all", [str(file) for files in videos.values() for file in files]) == videos


@pytest.mark.parametrize(
    "names",
    [
        [f"{t / 10:g}" for t in range(30)],
        [f"00-00-{t // 15:02d}-{t % 15:02d}" for t in range(30)],
        [f"chunk{t // 10}_frame{t:04d}" for t in range(30)],
        [f"{t:04d}_{'IPP'[t % 3]}" for t in range(30)],
    ],
)
def test_one_video_with_odd_names_stays_whole(names):
    files = [f"v/{name}.png" for name in names]
    assert split_series(Path(), "v", [*files, "v/preview.png"]) == {"v": [*map(Path, files)]}


def test_a_short_or_missing_result_is_refused(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    for name, length in {"a": 8, "b": 8, "c": 3}.items():
        save(f"real/{name}/{{}}.png", FRAMES)
        save(f"fake/{name}/{{}}.png", FRAMES[:length] + 5)
    command = ["score", "real", "fake", "--only", "psnr"]
    with pytest.raises(SystemExit, match=r"incomplete: c \(3 of 8 frames\): .* --common-frames"):
        main(command)
    save("real/d/{}.png", FRAMES)
    with pytest.raises(SystemExit, match="fake has no video of d: .* --common-frames"):
        main(command)
    main([*command, "--common-frames"])
    assert '"frames": 19' in capsys.readouterr().out
