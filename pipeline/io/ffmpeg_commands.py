"""FFmpeg commands that messages suggest. They write to the folder `converted`, and leave the originals as they are."""

import glob
import re
import shlex
from collections.abc import Sequence
from pathlib import Path

from pipeline.io.video.files import VIDEOS

OUT = "converted"
SHOWN = 6
"""A message lists at most this many commands."""


def convert(root: Path, files: Sequence[str], video_filter: str, *, folder: str = "", renumber: bool = False) -> str:
    """Returns a command that filters a video, or images in their order, and saves the result without loss.

    `files` are relative to `root`. The result has the same path in OUT/`folder`. `renumber` counts images from 0.
    """
    source, out = root / files[0], Path(OUT, folder, files[0])
    mkdir = f"mkdir -p {shlex.quote(str(out.parent))}"
    if source.name.lower().endswith(VIDEOS):
        reading, writing = ["-i", source], ["-an", "-c:v", "ffv1", out.with_suffix(".mkv")]
    elif numbering := _numbering(files):
        name, start = numbering
        reading = ["-start_number", start, "-i", source.with_name(name)]
        writing = ["-start_number", 0 if renumber else start, out.with_name(name).with_suffix(".png")]
    elif not renumber:  # each image keeps its name, which pairs it with its partner
        result = f'{shlex.quote(str(out.parent))}/"$(basename "${{f%.*}}")".png'
        each = f"for f in {shlex.quote(str(source.parent))}/*{source.suffix}"
        return f'{mkdir} && {each}; do ffmpeg -v error -i "$f" -vf {shlex.quote(video_filter)} -update 1 {result}; done'
    elif sorted(source.parent.glob(f"*{source.suffix}")) == [root / file for file in files]:  # FFmpeg sorts as text
        reading = ["-pattern_type", "glob", "-i", f"{glob.escape(str(source.parent))}/*{source.suffix}"]
        writing = ["-start_number", 0, out.with_name("%06d.png")]
    else:
        return f"# first number the images in {str(source.parent)!r} without gaps, and run `vid2vid check` again"
    command = ["ffmpeg", *reading, "-vf", video_filter, *writing]
    return f"{mkdir} && {shlex.join(map(str, command))}"


def _numbering(files: Sequence[str]) -> tuple[str, int] | None:
    """Returns a name such as I%05d.jpg and the first number, if the images are numbered without gaps."""
    names = [Path(file).name for file in files]
    for number in re.finditer(r"\d+", first := names[0].replace("%", "%%")):
        name, start = f"{first[: number.start()]}%0{len(number[0])}d{first[number.end() :]}", int(number[0])
        if names == [name % (start + t) for t in range(len(names))]:
            return name, start
    return None


def as_lines(commands: Sequence[str]) -> str:
    """Returns the end of a message, with a command on each line."""
    rest = [f"# and {len(commands) - SHOWN} more of this form"] if len(commands) > SHOWN else []
    return "".join(f"\n  {line}" for line in (*commands[:SHOWN], *rest))
