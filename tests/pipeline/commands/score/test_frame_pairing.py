"""How `vid2vid score` finds videos, and pairs their frames."""

import json
import re
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path

import cv2
import numpy as np
import pytest
from PIL import Image
from skimage import data
from skimage.metrics import structural_similarity

from benchmarks.damaged_videos import DAMAGES
from pipeline.__main__ import main
from pipeline.commands.score import scored_files
from pipeline.commands.score.frame_pairing import Pair, Pairing
from pipeline.commands.score.pairing_check import PairingOptions, checked_pairing
from pipeline.commands.score.scored_files import ScoredVideo
from pipeline.errors import InputError
from pipeline.evaluation.image_scores import AS_WANG_ET_AL
from pipeline.evaluation.video_fid import frechet_distance
from pipeline.io import video
from pipeline.runtime.progress import notice

PHOTO = cv2.resize(data.astronaut(), (192, 192), interpolation=cv2.INTER_AREA)


def shot(count, start=0):
    """The camera moves down, and a ball to the right."""
    views = (PHOTO[t : t + 64, 40:136].copy() for t in range(start, start + count))
    return np.stack([cv2.circle(view, (10 + t, 40), 8, (250, 240, 40), -1) for t, view in enumerate(views)])


@dataclass(frozen=True)
class InMemory(ScoredVideo):
    rgb: object = None

    def frames(self):
        return iter(self.rgb)


def pair_of(real, fake, rates=(30, 30)):
    sides = zip((real, fake), rates, strict=True)
    return Pair("a", *(InMemory((), len(rgb), rgb.shape[2:0:-1], Fraction(rate), rgb=rgb) for rgb, rate in sides))


def following_the_advice(pair):
    """Returns the pairing that `score` uses, after the user has added the options that it names."""
    try:
        return checked_pairing(pair, PairingOptions())
    except InputError as stop:
        options = dict(re.findall(r"--([a-z-]+) (\S+)", str(stop).partition(" (")[0]))
    offset = float(options["offset"]) if "offset" in options else None
    return checked_pairing(pair, PairingOptions(options.get("pair-by"), offset, options.get("fit")))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(40))
def test_a_changed_copy_is_paired_rightly_or_after_a_stop(seed):
    chance, real = np.random.default_rng(seed), shot(60)
    step, rate = [(1, 30), (1, 16), (2, 15), (2, 30), (30 / 16, 16), (30 / 24, 24)][chance.integers(6)]
    rounding, start = chance.choice([0, 0.5]), chance.choice([0, 0, 1, 7])
    sources = np.floor(start + np.arange(0, 50, step) + rounding + 1e-6).astype(int)[: chance.integers(16, 50)]
    changes = [
        ("crop", lambda rgb: rgb),
        ("crop", lambda rgb: cv2.resize(rgb[:, 3:-3], (135, 96))),
        ("squeeze", lambda rgb: cv2.resize(rgb, (88, 64))),
        ("corner", lambda rgb: rgb[:60, :88]),
        ("middle", lambda rgb: rgb[4:-4, 6:-6]),
    ]
    fit, change = changes[chance.integers(len(changes))]
    fake = np.stack([change(rgb) for rgb in real[sources]])
    pair = pair_of(real, np.uint8(np.clip(fake + chance.normal(0, 3, fake.shape), 0, 255)), (30, rate))
    pairing = following_the_advice(pair)
    real_numbers, fake_numbers = pair.numbers(pairing)
    assert (pairing.fit, real_numbers.tolist()) == (fit, sources[fake_numbers].tolist())
    assert len(fake_numbers) == len(fake)


@pytest.mark.parametrize("damage", DAMAGES)
def test_a_poor_likeness_is_scored_as_it_is(damage):
    real = shot(40)
    fake = np.uint8(np.clip(DAMAGES[damage](real.astype(np.float32), np.random.default_rng(0)), 0, 255))
    assert checked_pairing(pair_of(real, fake), PairingOptions()) == Pairing("number")


def test_a_choice_is_not_questioned_and_another_shape_needs_one():
    late = pair_of(shot(20), shot(20)[2:])
    with pytest.raises(InputError, match=r"better with --offset 2 \(fake frames 0 to 17 of 18 .* or else --offset 0$"):
        checked_pairing(late, PairingOptions())
    assert checked_pairing(late, PairingOptions(offset=0)) == Pairing("number")
    square = pair_of(shot(5), np.ascontiguousarray(shot(5)[:, :, 16:80]))
    with pytest.raises(InputError, match="is 64x64, the real one 96x64: .* --fit crop"):
        checked_pairing(square, PairingOptions())
    pairing = checked_pairing(square, PairingOptions(fit="crop"))
    np.testing.assert_array_equal(list(square.real_frames(pairing)), list(square.fake_frames(pairing)))


@pytest.mark.parametrize(
    ("left", "top", "width", "height"), [(2, 3, 92, 60), (2, 1, 92, 60), (3, 0, 92, 64), (40, 6, 48, 32)]
)
def test_a_crop_off_centre_is_named_and_gets_no_offset(left, top, width, height, capsys):
    real = np.stack([PHOTO[t : t + 64, 40:136] for t in range(20)])
    pair = pair_of(real, real[:, top : top + height, left : left + width] ^ 2)
    with pytest.raises(InputError, match=f"crop at x={left}, y={top} .* --fit middle to accept"):
        checked_pairing(pair, PairingOptions())
    assert checked_pairing(pair, PairingOptions(fit="middle")) == Pairing("number", fit="middle")
    assert f"warning: the fake frames are an unscaled crop at x={left}, y={top}" in capsys.readouterr().err


def test_a_crop_of_a_few_pixels_is_not_taken_for_a_scaled_frame():
    real = np.stack([data.astronaut()[t : t + 384] for t in range(4)])
    with pytest.raises(InputError, match="better with --fit middle"):
        checked_pairing(pair_of(real, real[:, 1:-1, 1:-1] ^ 8), PairingOptions(offset=0))
    scaled = np.stack([cv2.resize(rgb, (510, 382)) for rgb in real])
    squeezed = Pairing("number", fit="squeeze")
    assert checked_pairing(pair_of(real, scaled ^ 8), PairingOptions(), squeezed) == squeezed


@pytest.mark.parametrize(("rate", "slower"), [(30, 16), (25, 10), (30, 15), (30, 24)])
def test_by_time_takes_the_frames_of_a_conversion_to_the_lower_rate(tmp_path, rate, slower):
    video.write_mp4(tmp_path / "a.mp4", shot(40), f"{rate}/1", crf=30)
    converted = video.numbers_in_file(tmp_path / "a.mp4", slower).tolist()
    fast, slow = shot(40), shot(len(converted))
    assert pair_of(fast, slow, (rate, slower)).numbers(Pairing("time"))[0].tolist() == converted
    assert pair_of(slow, fast, (slower, rate)).numbers(Pairing("time"))[1].tolist() == converted


@pytest.mark.parametrize(
    ("real", "fake", "expected"),
    [
        ("a b c", "b c d", "b=b c=c"),
        ("walk_gt ride_gt", "gen_ride gen_walk", "walk_gt=gen_walk ride_gt=gen_ride"),
        ("a_1 a_2 b_1", "a_1_out a_2_out", "a_1=a_1_out a_2=a_2_out"),
        ("real10 real11", "fake10 fake11 fake12", "real10=fake10 real11=fake11"),
        ("0 1 10", "00 01 10", "0=00 1=01 10=10"),
        ("v_g00_c01 v_g01_c01", "0000 0001", ""),
    ],
)
def test_partners_have_the_same_name_but_for_a_prefix_or_suffix(real, fake, expected):
    assert scored_files.match_names(real.split(), fake.split()) == dict(pair.split("=") for pair in expected.split())


def save(path, frames):
    """A path without an ending becomes a folder of images."""
    path = Path(path)
    (path.parent if path.suffix else path).mkdir(parents=True, exist_ok=True)
    pictures = list(map(Image.fromarray, frames))
    if path.suffix == ".mp4":
        video.write_mp4(path, frames, "16/1", crf=10)
    elif path.suffix:
        pictures[0].save(path, save_all=True, append_images=pictures[1:], duration=62, lossless=True)
    else:
        for t, picture in enumerate(pictures):
            picture.save(path / f"{t}.png")


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["", ".webp", ".gif", ".png"])
def test_only_computes_the_named_scores_of_any_layout(project, capsys, ending):
    expected = []
    for name, frames in {"a": shot(4), "b": shot(4, start=90)}.items():
        save(f"real/{name}", frames)
        save(f"fake/{name}_out{ending}", frames // 64 * 64)  # a GIF has these colours exactly
        options = {"data_range": 255, "channel_axis": -1, **AS_WANG_ET_AL}
        expected += [structural_similarity(rgb, rgb // 64 * 64, **options) for rgb in frames]
    main(["score", "real", "fake", "--only", "ssim", "--out", "out"])
    scores = json.loads(capsys.readouterr().out)
    assert scores["fake"] == {"ssim": pytest.approx(np.mean(expected), abs=1e-4)}
    assert scores["pairing"][0]["videos"] == 2 and [file.name for file in Path("out").iterdir()] == ["metrics.json"]


def psnr_and_frames(capsys, *options):
    main(["score", "real", "fake", "--only", "psnr", *options])
    scores = json.loads(capsys.readouterr().out)
    return scores["fake"]["psnr"], scores["test"]["frames"]


def test_equal_frames_that_an_animation_has_joined_count_each(project, capsys):
    frames = shot(6)[[0, 1, 1, 1, 2, 3, 4, 4, 5]]
    save("real/a", frames)
    save("fake/a.webp", frames)
    assert psnr_and_frames(capsys) == (None, 9)


@pytest.mark.parametrize("names", [["w", "w-2", "w-3"], ["w-3"]])
def test_images_find_their_namesakes_beside_previews(project, capsys, names):
    save("fake/preview.gif", shot(3, start=50))
    save("real/all", shot(5, start=50))
    for name, rgb in zip(["w", "w-2", "w-3"], shot(3), strict=True):
        Image.fromarray(rgb).save(f"real/{name}.png")
        if name in names:
            Image.fromarray(rgb).save(f"fake/{name}_out.png")
    assert psnr_and_frames(capsys, "--common-frames") == (None, len(names))


def test_sets_without_partners_get_fvd_and_no_other_score(project, capsys, monkeypatch):
    def mean_colour(video):
        return video.mean(dim=(2, 3, 4))

    monkeypatch.setattr("pipeline.evaluation.video_scores.load_once", lambda *_: mean_colour)
    monkeypatch.setattr("pipeline.evaluation.video_scores.path_of", Path)
    monkeypatch.setattr("pipeline.commands.score.score_videos.require_weights", lambda p: None)
    sets = {"real": {"walk": 0, "ride": 40, "run": 80}, "fake": {"0": 20, "1": 110}}
    for folder, starts in sets.items():
        for name, start in starts.items():
            save(f"{folder}/{name}", shot(16, start))
    main(["score", "real", "fake", "--metrics", "fvd"])
    scores = json.loads(capsys.readouterr().out)
    colours = ([shot(16, start).mean(axis=(0, 1, 2)) / 127.5 for start in starts.values()] for starts in sets.values())
    assert scores["fake"] == {"fvd": pytest.approx(frechet_distance(*map(np.array, colours)), rel=0.05)}
    assert (scores["test"]["fvd_real_samples"], scores["test"]["fvd_fake_samples"]) == (3, 2)
    with pytest.raises(SystemExit, match="no videos with the same name, but ssim compares each video with its own"):
        main(["score", "real", "fake", "--only", "fvd,ssim"])


@pytest.mark.parametrize("durations", [[60], [30, 40, 30], [20, 30]])
def test_a_gif_holds_a_joined_frame_for_its_duration(tmp_path, durations):
    frames = (shot(24) // 64 * 64)[[*range(4), *[4] * 12, *range(16, 24)]]
    first, *others = map(Image.fromarray, frames)
    first.save(tmp_path / "a.gif", save_all=True, append_images=others, duration=(durations * 24)[:24])
    np.testing.assert_array_equal([*ScoredVideo.open([tmp_path / "a.gif"]).frames()], frames)


def test_both_spellings_of_an_accent_are_partners():
    assert scored_files.match_names(["caf\u00e9", "walk"], ["cafe\u0301", "walk"])["caf\u00e9"] == "cafe\u0301"


@pytest.mark.slow
@pytest.mark.parametrize(("copies", "ending"), [(1, ""), (3, ".mp4"), (0, ".mp4")])
def test_copied_first_frames_are_left_out(project, capsys, copies, ending):
    real = shot(10)
    fake = np.concatenate([real[:copies], real[copies:] ^ 16])  # each value is 16 levels off
    for name, frames in {"real": real, "fake": fake}.items():
        video.write_mp4(Path(f"{name}.mp4"), frames, "16/1", crf=10) if ending else save(name, frames)
    notice.cache_clear()
    command = ["score", f"real{ending}", f"fake{ending}", "--only", "psnr"]
    main(command)
    scores = json.loads(capsys.readouterr().out)
    assert (scores["test"]["frames"], scores["test"]["given_frames"]) == (10 - copies, copies)
    assert ending or scores["fake"]["psnr"] == pytest.approx(20 * np.log10(255 / 16), abs=0.01)
    with pytest.raises(SystemExit, match="has only 10 frames"):
        main([*command, "--given-frames", "10"])


def test_skipping_copies_counts_the_fake_frames_without_a_partner(project, capsys):
    real = shot(8)
    save("real/a", real)
    save("fake/a", np.concatenate([real[[0, 0, 0]], real[1:] ^ 16]))
    main(["score", "real", "fake", "--only", "psnr", "--pair-by", "number", "--offset", "-2"])
    assert json.loads(capsys.readouterr().out)["test"]["given_frames"] == 3
