"""Any name works in a pattern, and `new` overlooks no depth."""

import random
import re
import shlex
import unicodedata
from pathlib import Path

import cv2
import numpy as np
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from pipeline import paths
from pipeline.__main__ import main
from pipeline.io import patterns
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from pipeline.project.choices import parse_pattern
from tests.support.file_patterns import METRES, OPTIONS, paired, videos
from tests.support.new_project import empty_project, new  # noqa: F401
from tests.support.video_frames import pan

MILLIMETRES = (1000 * METRES).astype(np.uint16)
NAMES = [
    *("_DSC0001", "-Xy3_kQ9zAb", "Xy3_kQ9zAb-", "wait...", "a__b", " a", "b ", "!c", "new\nline", "d\n", "x {y}", "*"),
    *("000", "004", "17", "clip_000", "clip_001", "take.3", "walk", "Walk 2", "café", "Zürich", "(1)", "犬"),
]
LAYOUTS = [
    ("%.mp4", "%_depth.npz"),
    ("%_rgb.mp4", "%_depth.mp4"),
    ("%.mp4", "depth_%.npy"),
    ("videos/%.mp4", "depth/%.npz"),
    ("%/video.mp4", "%/depth/#.npz"),
    ("images/%/#.png", "depth/%/#.png"),
    ("%/rgb/frame_#.png", "%/depth.npy"),
    ("%_rgb.mp4", "%_z.npz"),
    ("%.mp4", "z/%/#.png"),
    ("%/left/#.png", "%/range/#.png"),
]
"""% is the name, and # the frame. The last three have no usual name for depth."""


def write_files(form, name, seed, *, is_depth):
    """Returns the first file."""
    files = [Path("raw", form.replace("#", f"{t:03}").replace("%", name)) for t in range(5 if "#" in form else 1)]
    files[0].parent.mkdir(parents=True, exist_ok=True)
    if form.endswith(".mp4"):
        videos(*(f"made{n}" for n in range(seed + 1)))
        Path(f"raw/made{seed}.mp4").rename(files[0])
        for file in Path("raw").glob("made*.mp4"):
            file.unlink()
    for t, file in enumerate(files):
        if form.endswith(".png"):
            file.write_bytes(cv2.imencode(".png", MILLIMETRES[t] if is_depth else pan(5, seed=seed)[t])[1])
        elif not form.endswith(".mp4"):
            (np.savez if form.endswith(".npz") else np.save)(file, METRES[t] if "#" in form else METRES)
    return files[0].relative_to("raw").as_posix()


def offered_options(options):
    """Returns each line of options with which `new` stops."""
    with pytest.raises(SystemExit, match="look like depth") as stop:
        new(options)
    assert "x" not in load(paths.PARAMS).datasets()
    return [shlex.split(line) for line in str(stop.value).splitlines() if line.startswith("  --")]


def add(name, options, task="depth"):
    main(["new", "raw", "--name", name, "--task", task, *OPTIONS.split(), *options])
    return load(paths.PARAMS).entry(name)


@pytest.mark.parametrize("seed", range(30))
@pytest.mark.slow
def test_each_printed_pattern_gives_the_files_of_its_row(seed, capsys):
    chance, (footage, depth) = random.Random(seed), LAYOUTS[seed % len(LAYOUTS)]
    expected = {}
    for number, name in enumerate(chance.sample(NAMES, chance.randint(2, 4))):
        spelled = unicodedata.normalize(chance.choice(["NFC", "NFD"]), name)
        first = write_files(footage, name, number, is_depth=False)
        expected[first] = {"depth": write_files(depth, spelled, number + 4, is_depth=True)}
    Path("raw", f"{chance.choice(NAMES)}.log").touch()
    options = [] if "depth" in depth else offered_options(f"--task depth {OPTIONS}")[0]
    assert paired(add("x", options)) == expected

    rows = re.findall(r"^  (\S.*?) +(\d+)  (footage|the map depth|not used)$", capsys.readouterr().out, re.MULTILINE)
    files, copied = raw_files.names(Path("raw")), []
    assert sum(int(count) for _, count, _ in rows) == len(files)
    for pattern, count, role in rows:
        others = [other for other, _, _ in rows if other != pattern]
        assert len(patterns.match_maps(files, [parse_pattern("--map", pattern, Path("raw"))], others)) == int(count)
        copied += {"footage": ["--footage", pattern], "the map depth": ["--map", f"depth={pattern}"]}.get(role, [])
    assert paired(add("y", copied)) == expected


@pytest.mark.slow
@settings(derandomize=True, max_examples=500, deadline=None, suppress_health_check=[HealthCheck.too_slow])
@given(st.lists(st.sampled_from(["{name}", "{frame}", "*", "a", "1", "_", "/"]), max_size=7), st.data())
def test_wildcards_match_as_greedy_expressions_do(pieces, data):
    path = "".join(data.draw(st.text("a1_/\n", max_size=3)) if len(piece) > 1 else piece for piece in pieces)
    path = "a" + path.replace("*", data.draw(st.text("a1_/", max_size=3)))
    greedy = {"{name}": r"(.+)(?!(?<=\d)\d)", "{frame}": "[^/]+", "*": ".*"}
    match = re.fullmatch("a" + "".join(greedy.get(piece, piece) for piece in pieces), path, re.DOTALL)
    name = re.sub(r"(?<![^/])([^/]*)(/\1(?![^/]))+", r"\1", "/".join(match.groups())) if match else None
    assert patterns.match_footage([path], ["a" + "".join(pieces)]).get(path) == name


@pytest.mark.parametrize("wildcard", ["*", "{name}", "{frame}"])
def test_many_wildcards_match_nothing_at_once(wildcard):
    """With backtracking, this would not end within the timeout."""
    pattern = f"{wildcard}_" * 30
    assert not patterns.match_footage(["a_" * 100 + "x.mp4"], [f"{pattern}rgb.mp4", f"b{pattern}x.mp4"])


def test_numbered_names_are_shown_as_the_user_wrote_them(capsys):
    for number in range(3):
        write_files("%_rgb.mp4", f"clip_00{number}", number, is_depth=False)
        write_files("%_z.npz", f"clip_00{number}", 0, is_depth=True)
    add("x", [], "edges")
    assert "--footage" not in capsys.readouterr().out
    add("y", ["--footage", "{name}_rgb.mp4", "--map", "depth={name}_z.npz"], "edges")
    assert "  {name}_rgb.mp4  3  footage\n  {name}_z.npz    3  the map depth\n" in capsys.readouterr().out


@pytest.mark.slow
def test_the_depth_of_kitti_is_not_taken_for_footage():
    drives, expected = ["2011_09_26_drive_0001_sync", "2011_09_26_drive_0002_sync"], {}
    for seed, (drive, camera) in enumerate((drive, camera) for drive in drives for camera in range(4)):
        first = write_files(f"2011_09_26/%/image_0{camera}/data/#.png", drive, seed, is_depth=False)
        if camera > 1:
            form = f"depth/%/proj_depth/groundtruth/image_0{camera}/#.png"
            expected[first] = {"depth": write_files(form, drive, 0, is_depth=True)}
    given, estimated = offered_options(f"--task depth {OPTIONS}")
    assert paired(add("given", given)) == expected
    entry = add("estimated", estimated)
    assert entry.extra_maps["depth"].backend == "transformers" and len(paired(entry)) == 8
    assert offered_options(f"--task edges {OPTIONS}") == [given]


@pytest.mark.slow
@pytest.mark.parametrize("layout", [("rgb/#.png", "depth/#.png"), ("rgb.mp4", "depth/#.npz"), ("rgb/#.png", "z/#.npy")])
def test_a_single_recording_needs_no_name(layout):
    footage, depth = (write_files(form, "", 0, is_depth=form == layout[1]) for form in layout)
    options = [] if "depth" in depth else offered_options(f"--task depth {OPTIONS}")[0]
    entry = add("x", options)
    assert paired(entry) == {footage: {"depth": depth}} and entry.source.maps


@pytest.mark.slow
@pytest.mark.parametrize(
    ("footage", "depth"),
    [(["depth_set/%/rgb/#.png"], "depth_set/%/gt/#.png"), (["%_input.mp4", "%_vis.mp4"], "%.npz")],
)
def test_each_offered_line_pairs_one_kind_of_footage(footage, depth):
    maps = {name: {"depth": write_files(depth, name, 0, is_depth=True)} for name in ("walk", "ride")}
    expected = [
        {write_files(form, name, 2 * kind + n, is_depth=False): maps[name] for n, name in enumerate(maps)}
        for kind, form in enumerate(footage)
    ]
    *lines, _ = offered_options(f"--task depth {OPTIONS}")
    assert [paired(add(f"x{n}", line)) for n, line in enumerate(lines)] == expected


@pytest.mark.parametrize("files", [["depth1.npy", "depth2.npy"], ["depth/video1/0.dpt", "depth/video1/1.dpt"]])
def test_depth_that_cannot_be_paired_or_read_stops_new_too(files):
    videos("video1", "video2")
    for file in (Path("raw", file) for file in files):
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()
    general, estimate = offered_options(f"--task depth {OPTIONS}")
    assert general[:2] == ["--footage", "PATTERN"] and estimate == ["--estimate-depth"]


@pytest.mark.slow
@pytest.mark.parametrize(("footage", "depth"), [LAYOUTS[0], *LAYOUTS[-3:]])
def test_a_name_may_have_the_word_depth(footage, depth):
    expected = {
        write_files(footage, name, seed, is_depth=False): {"depth": write_files(depth, name, 0, is_depth=True)}
        for seed, name in enumerate(["in_depth_review", "dog", "cat"])
    }
    options = [] if "depth" in depth else offered_options(f"--task depth {OPTIONS}")[0]
    assert paired(add("x", options)) == expected


@pytest.mark.parametrize(
    ("arrays", "options"),
    [
        ([METRES, METRES / 10], ""),
        ([METRES[None]], ""),
        ([np.minimum(MILLIMETRES, np.percentile(MILLIMETRES[2], 15))], ""),
        ([METRES], "--map disparity={name}.npz"),
    ],
    ids=["with confidence", "in a batch", "mostly sky", "called disparity"],
)
def test_unusual_depth_stops_new(arrays, options):
    videos("a", "b")
    for name in "ab":
        np.savez(f"raw/{name}.npz", *arrays)
    assert offered_options(f"--task depth {OPTIONS} {options}")[0][-1] == "depth={name}.npz"


@pytest.mark.slow
def test_other_arrays_do_not_stop_new_and_usual_depth_may_be_declined():
    videos("a", "b")
    for name in "ab":
        np.savez(f"raw/{name}_cameras.npz", np.zeros((5, 4, 4)))
        np.save(f"raw/{name}_ids.npy", (METRES > 4).astype(np.uint16))
        np.savez(f"raw/{name}_smpl.npz", poses=np.ones((5, 72)), shift=np.ones((5, 3)))
        np.save(f"raw/{name}_objects.npy", (METRES // 3).astype(np.int32))
        np.save(f"raw/{name}_embedding.npy", np.random.default_rng(0).random((77, 768)))
    assert add("x", []).extra_maps["depth"].backend == "transformers"
    videos("a", "b", "depth_of_field")
    assert len(paired(add("w", []))) == 3
    Path("raw/depth_of_field.mp4").unlink()
    for name in "ab":
        np.save(f"raw/{name}_depth.npy", METRES)
    assert add("y", []).extra_maps["depth"].backend == "given"
    assert add("z", ["--estimate-depth"]).extra_maps["depth"].backend == "transformers"
