"""--footage and --map, the patterns that `new` guesses, and its table of files."""

import random
import shlex
from pathlib import Path

import numpy as np
import pytest

from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine.checks import file_roles
from pipeline.errors import InputError
from pipeline.io import path_forms, patterns
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import find_sequences
from pipeline.project.choices import Choices
from pipeline.project.raw_data import file_patterns
from tests.support import streets
from tests.support.file_patterns import METRES, OPTIONS, paired, videos
from tests.support.new_project import empty_project, new  # noqa: F401
from tests.support.trainer_folders import roles
from tests.support.video_frames import pan


@pytest.mark.parametrize(
    ("pattern", "file", "name"),
    [
        ("{name}_src.mp4", "day 1/my_walk_SRC.MP4", "day 1/my_walk"),
        ("{name}.*", "v1.2/take.1.mp4", "v1.2/take.1"),
        ("{name}/videos/{name}.mp4", "train/videos/a.mp4", "train/a"),
        ("{name}/{name}_rgb.mp4", "a/a_rgb.mp4", "a"),
        ("{name}{frame}.png", "walk0012.png", "walk"),
        ("*/{name} [1].mp4", "x/y/a [1].mp4", "a"),
        ("rgb\\{name}_é.mp4", "rgb/a_e\u0301.mp4", "a"),
        ("{frame}.png", "a/1.png", None),
        ("{name}.mp4", "/mask/a.mp4", None),
    ],
)
def test_what_a_pattern_matches(pattern, file, name):
    assert patterns.match_footage([file], [pattern]).get(file) == name


def test_the_pattern_with_more_fixed_text_decides_between_footage_and_map():
    files = ["a.mp4", "a_x.mp4"]
    for footage, depth, expected in (
        ("{name}.mp4", "{name}_x.mp4", files),
        ("{name}_x.mp4", "{name}.mp4", files[::-1]),
    ):
        assert patterns.match_footage(files, [footage], {"depth": [depth]}) == {expected[0]: "a"}
        assert patterns.match_maps(files, [depth], [footage]) == {expected[1]: "a"}


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize(
    ("footage", "depth"),
    [
        ("{}.mp4", "{}_depth.mp4"),
        ("{}_src.mp4", "{}_depths.npz"),
        ("videos/{}.mp4", "depth/{}.npy"),
        ("train/videos/{}.mp4", "train/depth/{}.mp4"),
        ("{}/video.mp4", "{}/depth.mp4"),
        ("{}.mp4", "{}_depth/d#.exr"),
        ("images/{}/#.jpg", "depth/{}/#.pfm"),
        ("{}/#.jpg", "{}/#_depth.png"),
        ("{}/rgb/frame_#.jpg", "{}/depth/#.npz"),
    ],
)
def test_guessed_patterns_also_pair_files_that_are_added_later(footage, depth, seed):
    chance = random.Random(seed)
    words = chance.sample(["walk", "Zürich 2", "a_b-c", "0017", "take.3", "x9", "clip (1)"], 4)

    def files_of(form, word):
        return sorted({form.format(word).replace("#", f"{t:03}") for t in (8, 9, 10)})

    known = [file for word in words[1:] for form in (footage, depth) for file in files_of(form, word)]
    sequences = [files_of(footage, word) for word in words[1:]]
    if "#" in footage:
        guess = file_patterns.settings_for_images(known, sequences, Choices())
    else:
        guess = file_patterns.settings_for_videos(
            Path(), known, [file for file in known if file.endswith("mp4")], Choices()
        )
    added = files_of(footage, words[0]), files_of(depth, words[0])
    of_footage = patterns.match_footage([*added[0], *added[1]], guess["footage"], guess["maps"])
    of_depth = patterns.match_maps([*added[0], *added[1]], guess["maps"]["depth"], guess["footage"])
    assert ([*of_footage], [*of_depth]) == added
    assert len({*of_footage.values(), *of_depth.values()}) == 1


@pytest.mark.parametrize(
    ("paths_", "groups"),
    [
        ("a_src b_src a_vis b_vis", ["{name}_src", "{name}_vis"]),
        ("a a_side_view", ["{name}", "{name}_side_view"]),
        ("x/left/1 x/left/2 x/right/1 x/right/2", ["{name}/left/{name}", "{name}/right/{name}"]),
        ("s1/left s1/right s2/left s2/right", ["{name}/left", "{name}/right"]),
        ("a_1 a_2 b_3 b_4", []),
        ("cats/a cats/b dogs/c dogs/d", []),
        (" ".join(f"class{c}/{n}" for c in "abcdefg" for n in range(9)), []),
    ],
)
def test_groups_with_the_same_names(paths_, groups):
    assert sorted(path_forms.find_parallel_groups(paths_.split())) == groups


def test_many_forms_become_few_lines_and_no_file_is_lost():
    files = [f"{folder}/{name}.{ending}" for folder in "abc" for name in "xyz" for ending in ("log", "ini", "cfg")]
    groups = path_forms.limit_groups(path_forms.group_by_pattern(files, []), 3)
    assert {pattern: len(own) for pattern, own in groups.items()} == {"*.log": 9, "*.ini": 9, "*.cfg": 9}
    assert sum(map(len, path_forms.limit_groups(path_forms.group_by_pattern(files, []), 2).values())) == len(files)


def test_the_outputs_of_video_depth_anything(capsys):
    videos("a_src", "a_vis", "b_src", "b_vis")
    for name in "ab":
        np.savez(f"raw/{name}_depths.npz", depths=1 / METRES)
    entry = new(f"--task depth {OPTIONS}")
    assert paired(entry) == {f"{name}_src.mp4": {"depth": f"{name}_depths.npz"} for name in "ab"}
    printed = capsys.readouterr().out
    assert roles(printed) == {
        "{name}_src.mp4": (2, "footage"),
        "{name}_depths.npz": (2, "the map depth"),
        "{name}_vis.mp4": (2, "not used"),
    }
    assert "  --footage '{name}_vis.mp4'\n" in printed


@pytest.mark.slow
def test_the_printed_options_choose_one_group(capsys):
    videos("a", "a_vis", "b", "b_vis")
    entry = new(f"--task edges {OPTIONS}")
    lines = [line for line in capsys.readouterr().out.splitlines() if line.startswith("  --footage")]
    files = raw_files.names(Path("raw"))
    assert "all are footage" in next(file_roles.warnings(entry.source, find_sequences(entry.source, files), files))
    chosen = []
    for n, line in enumerate(lines):
        main(["new", "raw", "--name", f"y{n}", "--task", "edges", *shlex.split(f"{OPTIONS} {line}")])
        chosen.append([*paired(load(paths.PARAMS).entry(f"y{n}"))])
    assert sorted(chosen) == [["a.mp4", "b.mp4"], ["a_vis.mp4", "b_vis.mp4"]]


@pytest.mark.slow
@pytest.mark.parametrize("footage", ["--footage {name}/rgb/{frame}.png", "--footage raw/{name}/rgb/*"])
def test_patterns_pair_folders_of_images(footage, capsys):
    videos("preview")
    for seed, name in enumerate("ab"):
        streets.write(f"raw/{name}/rgb/{{}}.png", pan(5, seed=seed).__getitem__, range(5))
        streets.write(f"raw/masks/{name}/{{}}.png", lambda t: np.uint8(METRES[t] > 4) * 255, range(5))
    entry = new(f"--task edges {OPTIONS} {footage} --map mask=masks/{{name}}/{{frame}}.png")
    assert paired(entry) == {f"{name}/rgb/0.png": {"mask": f"masks/{name}/0.png"} for name in "ab"}
    assert roles(capsys.readouterr().out) == {
        "{name}/rgb/{frame}.png": (10, "footage"),
        "masks/{name}/{frame}.png": (10, "the map mask"),
        "preview.mp4": (1, "not used"),
    }


def test_names_divide_one_folder_into_sequences():
    for seed, name in enumerate(["walk", "ride"]):
        streets.write(f"raw/{name}_{{}}.png", pan(5, seed=seed).__getitem__, range(5))
        np.save(f"raw/z_{name}.npy", METRES)
    entry = new(f"--task depth {OPTIONS} --footage {{name}}_{{frame}}.png --map depth=z_{{name}}.npy")
    assert paired(entry) == {f"{name}_0.png": {"depth": f"z_{name}.npy"} for name in ("walk", "ride")}


def test_a_copy_beside_footage_with_maps_is_left_out(capsys):
    videos("dog", "dog_depth", "cat", "cat_depth")
    Path("raw/dog copy.mp4").write_bytes(Path("raw/dog.mp4").read_bytes())
    assert paired(new(f"--task depth {OPTIONS}"))["dog.mp4"] == {"depth": "dog_depth.mp4"}
    assert "dog copy.mp4      1  footage that is left out" in capsys.readouterr().out


def test_a_map_alone_gives_the_pattern_of_the_footage():
    videos("a_camera", "a_z")
    entry = new(f"--task depth {OPTIONS} --map depth={{name}}_z.mp4")
    assert paired(entry) == {"a_camera.mp4": {"depth": "a_z.mp4"}}


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--footage {name}_rgb.mp4", r"matches no video or image in raw; .*'{name}_src.mp4' \(2\), '{name}_vis.mp4' "),
        ("--footage {name}_src.mp4 --map depth={name}.npz", r"matches no map in raw; .* '{name}_vis.mp4' \(2\)$"),
        (
            "--footage {name}_src.mp4 --map depth={name}is.mp4",
            "no map with the {name} of any footage.*'{name}_vis.mp4'",
        ),
        ("--footage {video}.mp4", "{video} is unknown"),
        ("--map {name}.npz", "write the name of the map and its pattern"),
        ("--footage *_src.mp4 --map depth=*_vis.mp4", "a_src.mp4 and b_src.mp4 have the same {name}"),
    ],
)
def test_a_wrong_pattern_adds_nothing(options, message):
    videos("a_src", "a_vis", "b_src", "b_vis")
    with pytest.raises((SystemExit, InputError), match=message):
        new(f"--task depth {OPTIONS} {options}")
    assert "x" not in load(paths.PARAMS).datasets()


def test_a_run_guesses_nothing_but_names_videos_without_a_pattern():
    videos("a_src")
    source = new(f"--task edges {OPTIONS} --footage {{name}}_src.mp4").source
    videos("a_src", "a_depth_src", "b")
    files = raw_files.names(Path("raw"))
    sequences = find_sequences(source, files)
    assert [sequence.name for sequence in sequences] == ["a_depth_src", "a_src"]
    assert [*file_roles.warnings(source, sequences, files)][-1].endswith("source.footage has them: b.mp4")
