from datetime import datetime, timedelta
from random import Random

import pytest

from pipeline.io.file_order import (
    find_interleaved_pair,
    frames_after_gaps,
    pair_by_number,
    recording_starts,
    sort_by_number,
)

TIMES = [datetime(2024, 5, 1, 12, 58, 50) + timedelta(milliseconds=66.7 * t) for t in range(300)]


@pytest.mark.parametrize(
    "names",
    [
        [f"frame{t}" for t in range(1, 120)],
        [f"aachen_000000_{t:06d}_leftImg8bit" for t in range(95, 130)],
        [f"{round(t / 15, 3)}" for t in range(100)],  # 0.0, 0.067, 0.133, 0.2, ...
        [f"{t / 4:g}" for t in range(100)],  # 0, 0.25, 0.5, 0.75, 1, ...
        ["12.5", "12.53", "12.6"],
        [f"rgb_{time.timestamp():.6f}" for time in TIMES],
        [time.isoformat() for time in TIMES],
        [f"{time:%Y%m%d_%H%M%S}_{time.microsecond // 1000:03d}" for time in TIMES],
        [f"{time:%H-%M-%S}_{t}" for t, time in enumerate(TIMES)],
        [f"{time:%Y%m%d%H%M%S}-{t % 15:02d}" for t, time in enumerate(TIMES)],
        # minutes, seconds, and frames of a second
        [f"{t // 1500:02d}-{t // 25 % 60:02d}-{t % 25:02d}" for t in range(1400, 1600)],
        [
            f"{time:%Y-%m-%d_%H-%M-%S}_{t % 5}"
            for t, time in enumerate(datetime(2024, 5, 1) + timedelta(seconds=n // 5) for n in range(99))
        ],
        [f"{datetime(2024, 4, 30) + timedelta(hours=t):%Y%m%d_%H}" for t in range(60)],
        [f"shot1.{t}" for t in range(8, 130)],  # not decimals: 1.8, 1.9, 1.10
        [f"shot1.{t}" for t in range(1, 130, 2)],
        ["img", *(f"img ({t})" for t in range(2, 30))],
        [f"{t:04d}_{'day' if t % 3 else 'night'}" for t in range(30)],
        [f"T{time:%H-%M-%S}" for time in (datetime(2024, 5, 1, 12, 59, 50) + timedelta(seconds=t) for t in range(30))],
        [f"T{12 + t // 60}-{t % 60:02d}" for t in range(30, 90)],
        [
            f"img{time:%H-%M-%S}"
            for time in (datetime(2024, 5, 1, 12, 59, 50) + timedelta(seconds=t) for t in range(30))
        ],
    ],
    ids=lambda names: names[1],
)
def test_frames_of_one_recording(names):
    files = [f"images/{name}.png" for name in names]
    assert sort_by_number(Random(0).sample(files, len(files))) == files
    assert recording_starts(files) == []
    assert find_interleaved_pair(files) is None


@pytest.mark.parametrize(
    ("name", "lengths"),
    [
        ("drive{}_{:04d}", (40, 41, 40)),
        ("drive_{}_{:04d}", (100, 100)),
        ("shot{}.{:04d}", (40, 30)),
        ("{}-{}", (120, 130)),
        ("run{}_{:.3f}", (40, 50)),
        ("VID_2024050{}_123015_{:04d}", (60, 50)),
    ],
)
def test_recordings_with_numbers(name, lengths):
    files = [f"{name.format(n, t)}.png" for n, length in enumerate(lengths, start=1) for t in range(length)]
    assert sort_by_number(Random(0).sample(files, len(files))) == files
    assert recording_starts(files) == [sum(lengths[:n]) for n in range(1, len(lengths))]


@pytest.mark.parametrize("length", [9, 24, 25, 30, 60, 100])
@pytest.mark.parametrize("name", ["drive{}_{:02d}", "Fahrt{}-{:02d}", "drive{}_cam2_{:02d}", "0001_lap{}.{:02d}"])
def test_letters_before_a_number_name_a_recording(name, length):
    """Even if each recording has as many frames as a minute has seconds."""
    files = [f"{name.format(n, t)}.png" for n in (1, 2, 3) for t in range(1, length + 1)]
    assert recording_starts(sort_by_number(files)) == [length, 2 * length]


def test_recordings_with_names_as_in_camvid():
    files = [
        *(f"0001TP_{t:06d}" for t in range(6690, 7000, 30)),
        *(f"0016E5_{t:05d}" for t in (390, 420)),
        "Seq05VD_f00000",
    ]
    assert sort_by_number(reversed(files)) == files
    assert recording_starts(files) == [11, 13]


def test_two_cameras_in_one_folder():
    files = [f"{t:04d}_{side}.png" for t in range(9) for side in ("left", "right")]
    assert find_interleaved_pair(files) == ("0000_left.png", "0000_right.png")


@pytest.mark.parametrize(
    ("names", "found"),
    [
        ("1 2 3 7 8 10", [3, 5]),
        ("0016E5_07959 0016E5_07961 0016E5_07963 0016E5_07967 0016E5_07969", [3]),
        ("0 33 67 100 133 200", [5]),
        ("12.5 12.54 12.58 12.62 12.7", [4]),
        ("a1_01 a1_02 a1_03 a2_10 a2_20 a2_30", []),
        ("12-58 12-59 13-00 13-01", []),
    ],
)
def test_gaps(names, found):
    assert frames_after_gaps([f"{name}.png" for name in names.split()]) == found


def test_numbers_that_all_names_share_do_not_pair_them():
    frames, labels = [f"ulm_7_{t}_leftImg8bit.png" for t in (7, 8, 9)], [f"cam9_{t:03d}_gt.png" for t in (8, 9, 10)]
    assert pair_by_number(frames, labels) == {frames[1]: labels[0], frames[2]: labels[1]}
