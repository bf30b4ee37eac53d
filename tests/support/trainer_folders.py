"""Writes the folders of other trainers, and reads the roles of their files."""

import re
from pathlib import Path

from pipeline.io import video
from tests.support.streets import frame


def write(*names, times=range(9)):
    for name in names:
        Path("raw", name).parent.mkdir(parents=True, exist_ok=True)
        video.write_mp4(Path("made.mp4"), map(frame, times), "16/1", crf=18)
        with Path("made.mp4").open("ab") as file:  # a box that players skip, so that no file is a copy
            file.write((8 + len(name)).to_bytes(4, "big") + b"free" + name.encode())
        Path("made.mp4").rename(Path("raw", name))


def roles(printed):
    """Reads the table of files that `new` prints."""
    rows = re.findall(r"^  (\S+) +([\d,]+)  (.+)$", printed.partition("The files in")[2], re.MULTILINE)
    return {pattern: (int(count.replace(",", "")), role) for pattern, count, role in rows}
