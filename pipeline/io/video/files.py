"""Tells which files of a folder are videos."""

import re
from pathlib import Path, PurePath, PurePosixPath

from pipeline.errors import InputError
from pipeline.io import folders
from pipeline.runtime.progress import notice

COMMON = (".mp4", ".mov", ".mkv", ".avi", ".webm", ".m4v")
MPEG = (".mts", ".m2ts", ".m2t", ".ts", ".trp", ".mod", ".tod", ".mpg", ".mpeg", ".vob", ".vro", ".m2v", ".m1v")
"""Camcorders, dashcams, DVDs and television recorders write these."""
LESS_COMMON = (".3gp", ".3gpp", ".3g2", ".qt", ".f4v", ".insv", ".360", ".wmv", ".asf", ".flv", ".mxf", ".ogv")
RARE = (".divx", ".dv", ".wtv", ".rm", ".rmvb")
STREAMS = (".h264", ".264", ".h265", ".265", ".hevc", ".mjpeg", ".mjpg", ".ivf", ".obu", ".y4m", ".nut", ".dav")
VIDEOS = (*COMMON, *MPEG, *LESS_COMMON, *RARE, *STREAMS)
"""The endings of videos. If two videos have the same name, the one that comes first here is used."""

OTHER_FORMATS = (".braw", ".r3d", ".ari", ".crm", ".cine", ".gif", ".apng", ".swf")
"""Footage that cannot be read."""

ALSO_TEXT = (".ts", ".mts", ".mod")
"""TypeScript, translations of Qt, and modules of Go end like these videos."""
START_OF_MPEG = re.compile(rb"\0\0\x01\xba|(?:G.{187}){4}G|(?:G.{191}){4}G", re.DOTALL)
"""Matches the start of a program stream, or the packets of a transport stream, which may begin anywhere."""


def find_videos(folder: Path, endings: tuple[str, ...], files: list[str] | None = None) -> dict[str, Path]:
    """Returns the videos in a folder by the name of their clip: CLIP.mp4, or CLIP/video.mp4 as the stages write it.

    `files`: those to look at; None = all.
    """
    videos: dict[str, Path] = {}
    for file in filter_videos(folder, folders.list_files(folder) if files is None else files):
        if PurePath(file).suffix.lower() in endings:
            clip = PurePath(file).with_suffix("").as_posix().removesuffix("/video")
            if clip in videos:
                raise InputError(
                    f"{folder}: has two videos of {clip}, {videos[clip].relative_to(folder)} and {file}: remove one"
                )
            videos[clip] = folder / file
    return videos


def filter_videos(folder: Path, files: list[str]) -> list[str]:
    """Returns the videos in a list of files, which are relative to `folder`.

    If there are any, a notice names footage that cannot be read.
    """
    starts = {file: _first_bytes(folder / file) for file in files if _ending(file) in ALSO_TEXT}
    no_mpeg = {file: start for file, start in starts.items() if start is not None and not START_OF_MPEG.search(start)}
    videos = [file for file in files if _ending(file) in VIDEOS and file not in no_mpeg]
    best: dict[str, str] = {}
    for file in sorted(videos, key=lambda file: VIDEOS.index(_ending(file))):
        best.setdefault(str(PurePosixPath(file).with_suffix("")), file)
    copies = {file for file in videos if _ending(file) not in COMMON} - {*best.values()}
    notice_left_out(folder, sorted(copies), "a video of the same name is used")
    not_text = [file for file, start in no_mpeg.items() if b"\0" in start or not start]
    notice_left_out(folder, not_text, "this is no MPEG video")
    if videos:
        notice_left_out(
            folder, [file for file in files if _ending(file) in OTHER_FORMATS], "convert this format to mp4"
        )
    return [file for file in videos if file not in copies]


def _ending(file: str) -> str:
    return file[file.rfind(".") :].lower()  # with a million files, pathlib would take a minute


def _first_bytes(path: Path) -> bytes | None:
    """Returns the first bytes of a file, or None if it is not here."""
    try:
        with path.open("rb") as file:
            return file.read(2**16)
    except OSError:
        return None


def notice_left_out(folder: Path, files: list[str], why: str) -> None:
    """Prints a notice, unless there are no files."""
    if files:
        more = f" and {len(files) - 3} more" if len(files) > 3 else ""
        notice(f"{folder}: left out {', '.join(files[:3])}{more}: {why}")
