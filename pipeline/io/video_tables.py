"""Reads the tables with which video trainers list their videos, captions and control videos.

metadata.csv, .jsonl or .json    a row for each video, as for Hugging Face, DiffSynth-Studio and VideoX-Fun;
                                 or a row for each scene, with its times or frames
videos.txt and prompt.txt        a line for each video, as for CogVideoX and finetrainers
"""

import ast
import math
import posixpath
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache, lru_cache
from pathlib import Path
from typing import Any, Literal

from pipeline.errors import InputError, NotUtf8, as_input_error, format_names, short_repr, with_unit
from pipeline.io import folders, tables
from pipeline.io.video.files import VIDEOS
from pipeline.runtime.text import read_text

METADATA = re.compile(r"(^|/)(metadata[^/]*\.(csv|jsonl|json)|(train|val|validation|test)\.jsonl)$", re.IGNORECASE)
VIDEO_LIST = re.compile(r"(^|/)videos?\.txt$", re.IGNORECASE)
PROMPT_LIST = re.compile(r"(^|/)(prompt|caption)s?\.txt$", re.IGNORECASE)
TABLE_ENDING = re.compile(r"\.(txt|csv|tsv|jsonl?|xlsx?|ods|parquet)$", re.IGNORECASE)
CAPTION_WORD = re.compile(r"caption|prompt", re.IGNORECASE)
MOST_OPENED = 20
"""So many other tables are searched for captions. There may be one for each video."""

VIDEO_COLUMNS = ("video", "file_name", "file_path", "video_path", "media_path", "filename", "path", "file")
CAPTION_COLUMNS = ("prompt", "caption", "text", "description")
"""Of several, the first that is not empty counts."""

Unit = Literal["seconds", "frames"]
SCENE_COLUMNS: dict[tuple[str, str], Unit] = {
    ("start_time", "end_time"): "seconds",
    ("start_timecode", "end_timecode"): "seconds",
    ("start_frame", "end_frame"): "frames",
    ("start", "end"): "seconds",
}
"""The first pair with a value counts. Times come before frames, which PySceneDetect counts from 1."""
POSITIONS = {"seconds": re.compile(r"(\d+:){0,2}\d+([.,]\d*)?"), "frames": re.compile(r"\d+(\.0{0,2})?")}
"""pandas writes the frame 1 as 1.0. But 1.000 is a thousand in many countries."""

MAP_NAMES = (
    r"(?:control|cond|condition|conditioning|depth|disparity|normal|albedo|canny|hed|edge|lineart|scribble|"
    r"(?:open|dw|dense)?pose|skeleton|seg|segmentation|mask|flow)s?"
)
CONTROL_COLUMN = re.compile(rf"(^|_)({MAP_NAMES}|vace|reference)($|_)")
PROSE = re.compile(r"\S+ \S+ .*(?<!\.\w{3})(?<!\.\w{4})", re.DOTALL)
"""Three words or more, which are not the name of a file."""
LIST_OF_TIMES = re.compile(r"time|span|segment|scene|frame")
SPLIT_COLUMN = re.compile(r"(^|_)(split|subset|set|fold|partition|train|val|test)($|_)")

EXAMPLE = '{"video": "a.mp4", "prompt": "text"}'

Row = dict[str, str]
VideoIndex = dict[str, dict[str, str]]
"""The name of a file -> its normalized path -> its path."""


@dataclass(frozen=True)
class VideoSegment:
    """A part of a video file, from `start` to just before `end`."""

    start: float
    end: float
    unit: Unit


WHOLE_VIDEO = VideoSegment(0, math.inf, "seconds")


@dataclass
class VideoListing:
    """What all tables of a folder say. Paths are relative to it."""

    captions: dict[str, str] = field(default_factory=dict)
    """Video -> its first caption."""
    scenes: dict[str, dict[VideoSegment, str]] = field(default_factory=dict)
    """Video -> the caption of each scene. A row without times or frames is for WHOLE_VIDEO."""
    controls: set[str] = field(default_factory=set)
    control_of: dict[str, str] = field(default_factory=dict)
    """Video -> its control video. Of several, the one in a column that is named `control` comes first."""
    tables: set[str] = field(default_factory=set)
    """The tables that gave a caption or a control video."""
    with_splits: set[str] = field(default_factory=set)
    """The tables with a column that looks like a split."""
    problems: list[str] = field(default_factory=list)


def read(root: Path, files: Sequence[str]) -> VideoListing:
    """Reads the tables among `files`, which are relative to `root`. Callers share the result: do not change it."""
    inside = sorted(file for file in files if not file.startswith("/"))
    videos = tuple(file for file in inside if file.lower().endswith(VIDEOS))
    texts = [file for file in inside if TABLE_ENDING.search(file)]
    found = tuple(_find_tables(texts))
    read_already = {video.rpartition(".")[0] + ".txt" for video in videos}.union(*found)
    others = sorted(set(texts) - read_already, key=lambda file: (file.count("/"), file))[:MOST_OPENED]
    versions = tuple(_version(root / name) for names in found for name in names)
    return _read_once(root.absolute(), found, tuple(others), videos, versions)


def _version(path: Path) -> tuple[int, int] | None:
    return folders.file_version(path) if path.is_file() else None


@lru_cache(maxsize=8)
def _read_once(
    root: Path, found: tuple[tuple[str, ...], ...], others: tuple[str, ...], files: tuple[str, ...], versions: object
) -> VideoListing:
    """Reads the tables that were `found`, once for each of their `versions`. `others` have no usual name."""
    videos = VideoIndex()
    for file in files:
        name = tables.normalize_name(file)
        videos.setdefault(name.rpartition("/")[2], {})[name] = file
    listed = VideoListing()
    for names in found:
        try:
            with as_input_error(f"{root / names[0]}: is not a table of videos, with a row such as {EXAMPLE}"):
                rows = _read_rows(*(root / name for name in names))
            _add_table(listed, rows, names, videos)
        except NotUtf8:
            raise
        except InputError as problem:
            listed.problems.append(str(problem))
    if not listed.captions and (unread := [file for file in others if _seems_to_have_captions(root / file)]):
        listed.problems.append(
            f"no captions are read from {format_names(unread, most=3)}: "
            "save the table as metadata.csv, with the columns video and caption"
        )
    return listed


def _seems_to_have_captions(path: Path) -> bool:
    """Returns whether its name says so, or its start has both such a word and the name of a video."""
    start = ""
    with suppress(OSError), path.open("rb") as file:
        start = file.read(4096).replace(b"\0", b"").decode(errors="ignore").lower()  # UTF-16 has zero bytes
    names_videos = any(ending in start for ending in VIDEOS) and not path.name.lower().startswith("readme")
    searched = f"{path.name} {start}" if names_videos else path.name
    return path.stem.lower() == "metadata" or bool(CAPTION_WORD.search(searched))


def _find_tables(texts: Sequence[str]) -> Iterator[tuple[str, ...]]:
    """Yields the files of each table."""
    yield from ((file,) for file in texts if METADATA.search(file))
    prompts = {posixpath.dirname(file): file for file in texts if PROMPT_LIST.search(file)}
    for file in filter(VIDEO_LIST.search, texts):
        if prompt := prompts.get(posixpath.dirname(file)):
            yield file, prompt


def _add_table(listed: VideoListing, rows: list[Row], names: tuple[str, ...], videos: VideoIndex) -> None:
    """Adds the rows of one table to `listed`. `names`: the files of the table."""
    entries = [_first_value(row, VIDEO_COLUMNS) for row in rows]
    folder = _base_folder(names[0], entries, videos)
    all_columns = dict.fromkeys(column for row in rows for column in row)
    if any(map(SPLIT_COLUMN.search, all_columns)):
        listed.with_splits.add(names[0])
    missing, repeated, unclear = list[str](), list[str](), list[str]()
    scene_columns = _scene_columns(rows)
    control_columns = sorted(filter(CONTROL_COLUMN.search, all_columns), key=lambda column: "control" not in column)
    for row, entry in zip(rows, entries, strict=True):
        caption = _caption(row)
        video = _find_video(entry, folder, videos)
        named = (_find_video(row.get(column, ""), folder, videos) for column in control_columns)
        controls = [file for file in named if file not in ("", video)]
        listed.controls.update(controls)
        if controls:
            listed.control_of.setdefault(video, controls[0])
        if controls or (video and caption):
            listed.tables.update(names)
        if entry and not video:
            missing.append(entry)
        elif video and caption:
            listed.captions.setdefault(video, caption)
            try:
                scene = _scene(row, scene_columns)
            except ValueError as values:
                unclear.append(f"{video} ({values})")
                continue
            if listed.scenes.setdefault(video, {}).setdefault(scene, caption) != caption:
                repeated.append(video)
    listed.problems += _describe_problems(names, missing=missing, repeated=repeated, unclear=unclear)
    listed.problems += _describe_unread_captions(names[-1], rows, entries)


def _base_folder(table: str, entries: list[str], videos: VideoIndex) -> str:
    """Returns the folder that all paths of a table are relative to: the one in which most of them exist."""
    beside_table = posixpath.dirname(table)
    candidates = dict.fromkeys([beside_table, "", posixpath.join(beside_table, "videos")])
    return max(candidates, key=lambda folder: sum(bool(_find_video(entry, folder, videos)) for entry in entries))


def _caption(row: Row) -> str:
    """Returns the caption on one line. Columns such as `caption_long` count if they have several words."""
    variants = [column for column in row if column.startswith(("caption", "prompt")) and " " in row[column]]
    return tables.as_one_line(_first_value(row, [*CAPTION_COLUMNS, *variants]))


def _describe_problems(
    names: tuple[str, ...], *, missing: list[str], repeated: list[str], unclear: list[str]
) -> Iterator[str]:
    """Yields a sentence each about missing videos, second captions, and scenes whose times are not understood."""
    if missing:
        yield f"{names[0]} lists files that are not there: {format_names(missing)}"
    if repeated:
        yield (
            f"{names[-1]} has a second caption for {format_names([*dict.fromkeys(repeated)])}, and the first is used: "
            "give each scene its own start_time and end_time, or start_frame and end_frame"
        )
    if unclear:
        yield (
            f"{names[0]}: the caption of {format_names(unclear, most=3)} is left out: "
            "give a start and a later end, as whole frames, or as times such as 62.5 or 0:01:02.5"
        )


def _describe_unread_captions(table: str, rows: list[Row], entries: list[str]) -> Iterator[str]:
    """Yields a sentence if captions have no video, or if the table seems to be for captions, but has none."""
    without_video = (row for row, entry in zip(rows, entries, strict=True) if not entry)
    if orphans := [*filter(None, map(_caption, without_video))]:
        yield (
            f"{table} has {with_unit(len(orphans), 'caption')} without a video, such as {short_repr(orphans[0])}: "
            "name the video in each row, in the column video"
        )
    if not rows or any(map(_caption, rows)):
        return
    if prose := [column for column, text in rows[0].items() if PROSE.fullmatch(text)]:
        yield f"{table} gives no caption, because its column {prose[0]} is not read: if it has them, call it caption"
    elif empty := [column for column in rows[0] if column in CAPTION_COLUMNS]:
        yield f"{table} gives no caption, because its column {empty[0]} has no text"


def _scene_columns(rows: list[Row]) -> list[tuple[str, str]]:
    """Returns the pairs of columns to look at. Whole numbers in `start` and `end` could be frames or seconds."""
    has_times = any(re.search("[.,:]", row.get(column, "")) for row in rows for column in ("start", "end"))
    return [pair for pair in SCENE_COLUMNS if has_times or pair != ("start", "end")]


def _scene(row: Row, columns: list[tuple[str, str]]) -> VideoSegment:
    """Returns the part of the video that a row is about. Raises ValueError with values that are not understood."""
    pair = next((pair for pair in columns if _first_value(row, pair)), None)
    if pair is None:
        return WHOLE_VIDEO
    unit = SCENE_COLUMNS[pair]
    texts = [row.get(column, "") for column in pair]
    if all(map(POSITIONS[unit].fullmatch, texts)):
        start, end = map(_parse_position, texts)
        if unit == "frames":
            end += 1  # tables differ on whether it belongs to the scene; a scene that starts there takes it
        if start < end:
            return VideoSegment(start, end, unit)
    raise ValueError(f"{pair[0]} {texts[0]!r}, {pair[1]} {texts[1]!r}")


def _parse_position(text: str) -> float:
    """Converts 62.5, 62,5 and 0:01:02.5 to 62.5."""
    fields = reversed(text.replace(",", ".").split(":"))
    return sum(float(digits) * 60**place for place, digits in enumerate(fields))


def _first_value(row: Row, columns: Iterable[str]) -> str:
    return next(filter(None, map(row.get, columns)), "")


def _find_video(entry: str, folder: str, videos: VideoIndex) -> str:
    """Returns the video with this path in `folder`, or an empty string.

    An absolute path may be from another machine, so its first folders are dropped until it fits.
    """
    components = tables.normalize_name(entry).split("/")
    if not (same_name := videos.get(components[-1])):
        return ""
    is_absolute = not components[0] or components[0].endswith(":")
    for start in range(len(components) if is_absolute else 1):
        if video := same_name.get(
            posixpath.normpath(posixpath.join(tables.normalize_name(folder), *components[start:]))
        ):
            return video
    return ""


def _read_rows(path: Path, *prompts: Path) -> list[Row]:
    if prompts:
        return _pair_lines(path, prompts[0])
    records: Any
    if path.suffix.lower() == ".csv":
        records = tables.read(path, *([column] for column in VIDEO_COLUMNS))
    else:
        records = tables.read_json(path)
    named = ({_normalize_column(name): value for name, value in record.items()} for record in records)
    return [_as_text_row(scene) for record in named for scene in _split_into_scenes(record)]


@cache
def _normalize_column(name: str) -> str:
    """Returns the name in small letters. `Start Time` and `Start Time (seconds)` become `start_time`."""
    return re.sub(r"^(start|end) (\w+)( \(seconds\))?$", r"\1_\2", name.lower())


def _split_into_scenes(record: dict[str, Any]) -> list[dict[str, Any]]:
    """Splits a row as in Panda-70M, where `timestamp` is a list of [start, end], and `caption` a list of texts."""
    column = next((name for name in filter(LIST_OF_TIMES.search, record) if str(record[name]).startswith("[[")), None)
    if column in ("timestamp", "timestamps"):
        with suppress(KeyError, SyntaxError, TypeError, ValueError):
            times, texts = (ast.literal_eval(str(record[name])) for name in (column, "caption"))
            scenes = zip(times, texts, strict=True)
            return [record | {"start_time": start, "end_time": end, "caption": text} for (start, end), text in scenes]
    if column and str(record.get("caption")).startswith("["):  # `_scene` reports that these times are not understood
        return [record | {"start_time": record[column]}]
    return [record]


def _as_text_row(record: dict[str, Any]) -> Row:
    """Converts all values to text. Numbers count only as the start or the end of a scene."""
    positions = {name: str(record[name]) for pair in SCENE_COLUMNS for name in pair if record.get(name) is not None}
    return {name: _as_text(value) for name, value in record.items()} | positions


def _as_text(value: object) -> str:
    """Returns a text as it is, the first of a list such as several captions, and otherwise an empty string."""
    first = value[0] if isinstance(value, list) and value else value
    return first if isinstance(first, str) else ""


def _pair_lines(videos: Path, prompts: Path) -> list[Row]:
    """Returns a row for each line of the list of videos and the list of prompts.

    An empty line is an empty caption, unless the lists only fit without their empty lines.
    """
    lines = [read_text(path).removesuffix("\n").split("\n") for path in (videos, prompts)]
    filled = [[line for line in of_file if line.strip()] for of_file in lines]
    for names, texts in (filled, lines):
        if len(names) == len(texts):
            return [{"video": name, "prompt": text} for name, text in zip(names, texts, strict=True)]
    raise InputError(
        f"{prompts}: has {len(filled[1])} captions, but {videos.name} has {len(filled[0])} videos: give each a line"
    )
