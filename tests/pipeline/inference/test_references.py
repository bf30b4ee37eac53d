"""Models that take a reference frame, from `new` to an exported model."""

import json
import re
import shlex
from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np
import pytest
import torch
from PIL import Image, ImageDraw

import vid2vid
from flows.run import run
from models.reference_generator import with_detail
from pipeline import paths
from pipeline.__main__ import main
from pipeline.errors import InputError
from pipeline.inference import references, segments
from pipeline.inference.custom_generator import CustomGenerator
from pipeline.inference.frame_maker import FrameMaker
from pipeline.inference.generate import generate
from pipeline.inference.references import GUIDANCE
from pipeline.inference.shot_guide import ShotGuide
from pipeline.io import arrays, video
from pipeline.io.split_table import read_index
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.maps import MapKind, Maps
from pipeline.params.file import load
from pipeline.runtime.progress import notice
from pipeline.training.batch import Batch
from pipeline.training.refiner_windows import CoarseWindows
from pipeline.training.windows import Windows
from pipeline.vision import visualize
from tests.conftest import IN_PROCESS, change_params
from tests.support.custom_generators import SCHEDULED, WITH_REFERENCE
from tests.support.textured_pan import canny, textured_pan


@pytest.mark.parametrize(
    ("names", "numbers", "expected"),
    [
        (["frame_0000.png", "shot2_0050.png"], None, [0, 50]),
        (["7.png"], [5, 6, 7], [2]),
        (["first.png"], None, "needs the number of its frame"),
        (["3.png", "frame_3.png"], None, "references for the same frame"),
        (["0.png"], [5, 6, 7], "the frames are 5 to 7"),
        ([], None, "has no images"),
    ],
)
def test_the_files_of_a_folder_name_their_frames(tmp_path, names, numbers, expected):
    for name in names:
        visualize.save(tmp_path / name, np.zeros((4, 4, 3), np.uint8))
    if isinstance(expected, str):
        with pytest.raises(InputError, match=expected):
            references.by_frame(tmp_path, numbers)
    else:
        assert sorted(references.by_frame(tmp_path, numbers).images) == expected


@pytest.mark.parametrize("keys", [[], [-1]])
def test_a_dictionary_of_references_needs_frame_numbers(keys):
    with pytest.raises(InputError, match="must be frame numbers from 0"):
        references.by_frame(dict.fromkeys(keys, np.zeros((4, 4, 3), np.uint8)))


def test_a_second_reference_option_is_refused(capsys):
    with pytest.raises(SystemExit):
        main(shlex.split("synthesize --model m --video a.mp4 --out b.mp4 --reference a.png --reference b.png"))
    assert "--reference is given twice" in capsys.readouterr().err


def test_a_truncated_reference_is_reported_at_once(tmp_path):
    visualize.save(file := tmp_path / "frame_0900.png", textured_pan(1, 0)[0])
    file.write_bytes(file.read_bytes()[: file.stat().st_size // 2])
    with pytest.raises(InputError, match="frame_0900.png"):
        references.by_frame(tmp_path)


def guide(frames, given, cuts=(), check=True):
    """Returns the guidance of each frame. `cuts` are those that the video's own cut detection reports."""
    notice.cache_clear()
    maps = (({"edge": canny(rgb)}, t in cuts) for t, rgb in enumerate(frames))
    guided = ShotGuide().add_guidance(
        maps, MapKind(EdgeCondition()), replace(references.by_frame(given), check=check), 0
    )
    return np.array([one[GUIDANCE] for one, _ in guided])


def faded(frames, *brightness):
    return (frames * np.reshape([*brightness, *[1] * (len(frames) - len(brightness))], (-1, 1, 1, 1))).astype(np.uint8)


@pytest.mark.parametrize(("held", "black"), [(1, 0), (3, 0), (1, 2)])
def test_a_reference_ends_at_a_cut_in_the_edges(held, black):
    frames = np.concatenate([textured_pan(5, 0), faded(textured_pan(4, 1), *[0] * black)]).repeat(held, axis=0)
    guided = guide(frames, frames[0], check=False)
    assert guided[..., 3].any(axis=(1, 2)).tolist() == [True] * 5 * held + [False] * 4 * held
    with pytest.raises(InputError, match=f"the shot from frame {101 + 5 * held} begins without a reference"):
        guide(frames, references.by_frame(frames[0], numbers=range(101, 200)))


@pytest.mark.parametrize("fault", ["blur", "fade-in", "dip", "black"])
def test_a_reference_outlasts_frames_without_edges(fault, capsys):
    real = textured_pan(12, speed=1)
    frames, cuts = {
        "blur": (np.array([cv2.blur(rgb, (15, 15)) if t == 4 else rgb for t, rgb in enumerate(real)]), ()),
        "fade-in": (faded(real, 0, 0.1, 0.2, 0.4, 0.7), [1]),
        "dip": (faded(real, 1, 1, 1, 0.5, 0.1, 0, 0.1, 0.5), [5, 6]),
        "black": (faded(real, 1, 1, 1, 0, 0, 0), [3, 6]),
    }[fault]
    guided = guide(frames, real[0], cuts)
    assert guided[..., 3].any(axis=(1, 2)).all() and not capsys.readouterr().err
    assert np.abs(guided[-1, :, :80, :3].astype(int) - real[-1, :, :80]).mean() < 4


def test_a_reference_ends_at_a_cut_to_a_scene_with_few_edges():
    sparse = cv2.circle(np.zeros((64, 96, 3), np.uint8), (40, 30), 2, (255, 255, 255), -1)
    frames = np.array([*textured_pan(5), *[sparse] * 6])
    guided = guide(frames, frames[0], cuts=[5], check=False)
    assert guided[..., 3].any(axis=(1, 2)).tolist() == [True] * 5 + [False] * 6


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda frames: frames[0], ""),
        (lambda frames: 255 - frames[0], ""),
        (lambda frames: frames[-1], r"error: .* does not fit frame 0, .* --task edit"),
        (lambda frames: textured_pan(1, seed=5)[0], "error: .* does not fit frame 0"),
        (lambda frames: {1: frames[0]}, "error: .* count from 0, so if the reference of frame 1 shows the first frame"),
        (lambda frames: frames[0].repeat(2, axis=0), "is cropped: .* scale or crop it to 192x128"),
    ],
)
def test_a_wrong_reference_is_named(make, message, capsys):
    frames = textured_pan(4, width=192, height=128, speed=5)
    try:
        guide(frames, make(frames))
        printed = capsys.readouterr().err
    except InputError as error:
        printed = f"error: {error}"
    assert re.search(message, printed) if message else not printed


@pytest.mark.parametrize(("outline", "background"), [(0, 255), (200, 0)])
def test_a_transparent_background_does_not_hide_outlines(tmp_path, outline, background):
    cel = Image.new("RGBA", (32, 32))
    ImageDraw.Draw(cel).rectangle((8, 8, 24, 24), "red", (outline,) * 3)
    cel.save(tmp_path / "cel.png")
    fitted = references.by_frame(tmp_path / "cel.png").fitted(0, (32, 32))
    assert fitted[16, [0, 8, 16]].tolist() == [[background] * 3, [outline] * 3, [255, 0, 0]]


def test_a_base_frame_gets_detail_only_where_it_has_kept_the_reference():
    stripes = (torch.arange(40) % 2 * 0.2 + 0.4).expand(1, 3, 20, 40)
    guidance, base = torch.cat([stripes, torch.ones(1, 2, 20, 40)], dim=1), torch.zeros(1, 3, 20, 40)
    base[..., 20:] = 0.8
    result = with_detail(base, guidance)
    torch.testing.assert_close(result[..., 3:12], 2 * stripes[..., 3:12] - 1, atol=0.08, rtol=0)
    torch.testing.assert_close(result[..., 28:], base[..., 28:])


def test_a_custom_generator_gets_the_guidance_after_its_maps(tmp_path):
    (file := tmp_path / "mine.py").write_text(SCHEDULED)
    generator, seen = CustomGenerator(file, 2, {}, reference=True), []
    generator.module.register_forward_pre_hook(lambda _, inputs: seen.append(inputs[0]))
    maps, guidance = torch.rand(1, 1, 2, 4, 4), torch.rand(1, 1, 5, 4, 4)
    generator(maps, None, None, guidance=guidance)
    generator.loss(maps, torch.rand(1, 1, 3, 4, 4), guidance=guidance)
    assert [torch.equal(one, torch.cat([maps, guidance], dim=2)[0]) for one in seen] == [True, True]


def test_a_custom_generator_that_needs_a_reference_says_so(tmp_path):
    (file := tmp_path / "mine.py").write_text(WITH_REFERENCE)
    with pytest.raises(InputError, match="forward takes `reference`, but the dataset has none"):
        CustomGenerator(file, 6, {})


def test_a_custom_generator_gets_the_unwarped_reference_of_each_shot(tmp_path):
    (file := tmp_path / "mine.py").write_text(WITH_REFERENCE)
    kind, frames = MapKind(EdgeCondition()), np.concatenate([textured_pan(3, 0), textured_pan(4, 1)])
    maker, seen = FrameMaker(CustomGenerator(file, 1, {}, multiple=7, reference=True), kind, "cpu"), []
    maker.network.module.register_forward_pre_hook(lambda *call: seen.append(call[2]), with_kwargs=True)
    maps = (({"edge": canny(rgb)}, t == 3) for t, rgb in enumerate(frames))
    guided = ShotGuide().add_guidance(maps, kind, references.References({0: frames[0], 5: frames[5]}, check=False), 0)
    made = np.array([*generate(maker, (one for one, _ in guided))], int)
    assert np.abs(made - [*frames[[0, 0, 0]], *np.full_like(frames[:2], 128), *frames[[5, 5]]]).max() <= 2
    assert np.array_equal(255 * seen[2]["reference"][1][0, 0, :64, :96], canny(frames[0])[..., 0])


def assert_a_custom_generator_trains_with_the_unwarped_reference(p, folders, index):
    p = p.with_generator(p.generator.model_copy(update={"file": "mine.py"}))
    p = p.model_copy(update={"augmentation": p.augmentation.model_copy(update={"scale_range": [1.0, 1.0]})})
    windows = Windows(*folders, index.assign(num_frames=2), p, past_frames=0, dataset=paths.stage("mine", "dataset"))
    step = windows.schedule[windows.schedule.steps]  # its window begins with the reference
    batch = Batch.from_window(windows[step.number], step, windows.kind, torch.device("cpu"), p)
    torch.testing.assert_close(batch.extra["reference"], torch.cat([batch.real, batch.maps], dim=2)[:, 0])


def assert_guidance_is_augmented_like_the_frames():
    p = load(paths.PARAMS).entry("mine").train.generator_settings()
    changes = {"flip": 0.5, "scale_range": [1.0, 1.5], "recolour": 1.0, "drop_reference": 0.0}
    p = p.model_copy(update={"augmentation": p.augmentation.model_copy(update=changes), "step_share": 1.0})
    clips, flow, edges, dataset = (paths.stage("mine", name) for name in ("clips", "optical_flow", "edges", "dataset"))
    for reader in (Windows, CoarseWindows):
        windows = reader(
            clips, flow, Maps(edges=edges), read_index(dataset, "train"), p, past_frames=0, dataset=dataset
        )
        for window in (windows[number] for number in range(1, 9)):
            covered = window[GUIDANCE][..., 3] == 255
            assert (window[GUIDANCE][..., :3].float() - window["real"])[covered].abs().mean() < 10
    folders = clips, flow, Maps(edges=edges)
    assert_a_custom_generator_trains_with_the_unwarped_reference(p, folders, read_index(dataset, "train"))


def synthesize(name, *options):
    assert not main(["synthesize", "--model", "shared", "--out", f"{name}.mp4", "--lossless", name, *options])
    return np.array([*vid2vid.read_video(name)])


def assert_a_refused_shot_loses_no_work(frames, expected, capsys):
    """The second shot begins at frame 12."""

    def generate(name, *options):
        notice.cache_clear()
        return synthesize(name, "--video", "shots", "--reference", "references", *options)

    for folder in ("shots", "references"):
        Path(folder).mkdir()
    for t, rgb in enumerate(frames):
        visualize.save(Path(f"shots/{t}.png"), rgb)
    visualize.save(Path("references/0.png"), frames[0])
    for name in ("unchecked", "added", "changed"):
        with pytest.raises(SystemExit, match="frame 12 begins without a reference.* first 12 generated frames are in"):
            generate(name)
    assert np.array_equal(generate("unchecked", "--no-reference-check")[:12], expected[:12])
    assert "resuming after frame 12" in capsys.readouterr().err
    visualize.save(Path("references/12.png"), frames[12])
    assert np.array_equal(generate("added"), expected) and "resuming after frame 12" in capsys.readouterr().err
    visualize.save(Path("references/0.png"), frames[0] // 2)
    assert not np.array_equal(generate("changed")[0], expected[0]) and "starts anew" in capsys.readouterr().err


@pytest.mark.slow
def test_from_new_to_an_exported_model(project, monkeypatch, capsys):
    for seed, name in enumerate(["train/a", "train/b", "test/c"]):
        Path("raw", name).parent.mkdir(parents=True, exist_ok=True)
        video.write_mp4(Path("raw", f"{name}.mp4"), textured_pan(12, seed), "15/1", 0)
    assert not main(["new", "raw", "--task", "edges", "--quick", "--name", "plain"])
    assert "add --reference" in capsys.readouterr().out
    assert not main(["new", "raw", "--task", "edges", "--quick", "--name", "mine", "--reference"])
    refiner = {"coarse_side": 32, "crop": 32, "width": 8, "sequence_frames": 2}
    train = {"step_share": 0.001, "generator": {"width": 8}, "refiner": refiner, "augmentation": {"crop": None}}
    change_params(
        paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"mine": {"train": train, "evaluate": {"pairs": 1}}}}
    )
    assert run("mine", "report") == 0
    assert re.search("vid2vid with reference +warped reference +copy first frame", capsys.readouterr().out)
    assert "is its reference, and is not scored" in Path("reports/mine/index.html").read_text()
    scores = json.loads((paths.stage("mine", "evaluate") / "metrics.json").read_text())
    assert scores["test"]["frames"] == 11
    assert (
        min(scores[name]["psnr"] for name in ("vid2vid", "warped_reference")) > scores["copy_first_frame"]["psnr"] + 3
    )
    assert_guidance_is_augmented_like_the_frames()

    # The commands and Python give the frames of the stage.
    assert not main(["export", "mine", "shared"])
    real, made = (
        arrays.reading(paths.stage("mine", stage) / "test-c_000000/frames.zip")["rgb"][:]
        for stage in ("clips", "synthesize")
    )
    for folder, images in (("frames", real), ("maps/edges", [canny(rgb)[..., 0] for rgb in real]), ("first", real[:1])):
        Path(folder).mkdir(parents=True)
        for t, image in enumerate(images, start=1):
            visualize.save(Path(folder, f"{t:03d}.png"), image)
    monkeypatch.setattr(segments, "SEGMENT_FRAMES", 4)
    assert np.array_equal([*vid2vid.load("mine").with_reference(real[0]).generate(map(canny, real))], made)
    model = vid2vid.load("shared")  # its weights have 16 bits
    made = np.array([*model.with_reference(real[0]).generate(map(canny, real))])
    rate = "--frames-per-second", "15"
    assert np.array_equal(synthesize("of_video", "--video", "frames", "--reference", "first/001.png", *rate), made)
    assert np.array_equal(synthesize("of_maps", "--maps", "maps", "--reference", "first", *rate), made)
    assert np.array_equal(synthesize("of_folder", "--maps", "maps/edges", "--reference", "first", *rate), made)
    video.write_mp4(Path("edges.mp4"), np.array([255 - canny(rgb).repeat(3, axis=2) for rgb in real]), "15/1", 0)
    assert np.array_equal(synthesize("of_edge_video", "--maps", "edges.mp4", "--reference", "first/001.png"), made)
    with pytest.raises(SystemExit, match="shared needs an image of the first frame: add --reference"):
        synthesize("grey", "--video", "frames", *rate)
    Path("lines").mkdir()
    Image.fromarray(np.dstack([0 * real[0], canny(real[0])])).save("lines/0.png")
    with pytest.raises(SystemExit, match="if it is a line drawing, give it with --maps"):
        synthesize("of_lines", "--video", "lines", "--reference", "first/001.png")

    save = segments.WorkFolder.save
    with monkeypatch.context() as patch, pytest.raises(ZeroDivisionError):
        patch.setattr(segments.WorkFolder, "save", lambda *a: save(*a) or 1 / (getattr(a[2], "num_frames", 0) - 8))
        synthesize("resumed", "--video", "frames", "--reference", "first", *rate)
    assert np.array_equal(synthesize("resumed", "--video", "frames", "--reference", "first", *rate), made)
    assert "resuming after frame 8" in capsys.readouterr().err

    # A reference ends at a cut, and another one begins at its frame.
    other = textured_pan(12, seed=9) // 2
    with_cut = np.concatenate([real, other])
    both = np.array([*model.with_reference({0: real[0], 12: other[0]}).translate(with_cut)])
    assert np.array_equal(both[:12], made) and np.abs(both[12].astype(int) - other[0]).mean() < 15
    assert_a_refused_shot_loses_no_work(with_cut, both, capsys)
    with pytest.raises(SystemExit, match="takes a reference frame, which play and --onnx cannot"):
        main(["export", "shared", "page", "--onnx"])

    # The motion of a clip is computed once.
    stored = paths.map_motion(paths.stage("mine", "dataset"), "train-a_000000").stat().st_ino
    video.write_mp4(Path("raw/train/d.mp4"), textured_pan(12, 4), "15/1", 0)
    assert run("mine", "dataset") == 0
    files = {file.stem: file.stat().st_ino for file in paths.stage("mine", "dataset").glob("map_motion/*")}
    assert len(files) == 4 and files["train-a_000000"] == stored
