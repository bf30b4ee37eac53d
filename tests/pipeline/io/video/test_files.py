"""Which files of a folder are videos."""

import pytest

from pipeline.io.video.files import filter_videos

PACKETS = b"".join(b"G" + bytes(187) for _ in range(9))
TYPESCRIPT = "import { Graph, Grid } from './geometry';\n" * 99


def test_videos_of_cameras_are_found_and_texts_are_not(tmp_path, capsys):
    contents = {
        "00001.MTS": b"\0\3" + PACKETS,  # it may begin within a packet
        "dashcam.TS": PACKETS,
        "index.ts": TYPESCRIPT.encode(),
        "module.mts": TYPESCRIPT.encode(),
        "app_de.ts": TYPESCRIPT.encode("utf-8-sig"),
        "go.mod": b"module example.com/mine\n",
        "MOV001.MOD": b"\0\0\1\xba" + bytes(99),
        "phone.3gp": b"",
    }
    for name, content in contents.items():
        (tmp_path / name).write_bytes(content)
    assert filter_videos(tmp_path, [*contents, "elsewhere.ts"]) == [
        "00001.MTS",
        "dashcam.TS",
        "MOV001.MOD",
        "phone.3gp",
        "elsewhere.ts",
    ]
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize(
    ("files", "videos", "notice"),
    [
        (["a.MTS", "a.mp4", "b.mts"], ["a.mp4", "b.mts"], "left out a.MTS: a video of the same name is used"),
        (["a.mp4", "b.braw"], ["a.mp4"], "left out b.braw: convert this format to mp4"),
        (["a.mp4", "empty.TS"], ["a.mp4"], "left out empty.TS: this is no MPEG video"),
        (["a.mp4", "a.mov"], ["a.mp4", "a.mov"], ""),  # refused later, as two sequences of the same name
        (["0.jpg"], [], ""),
    ],
)
def test_a_notice_names_footage_that_is_left_out(tmp_path, capsys, files, videos, notice):
    (tmp_path / "empty.TS").touch()
    assert filter_videos(tmp_path, files) == videos
    assert capsys.readouterr().err == (f"{tmp_path}: {notice}\n" if notice else "")
