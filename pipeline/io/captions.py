"""The caption of VIDEO.mp4 is in VIDEO.txt.

The stage `clips` collects them outside of all keys, so an edit computes nothing again.
"""

import json
from collections.abc import Mapping
from pathlib import Path

from pipeline import paths
from pipeline.errors import InputError, unreadable
from pipeline.io import outputs, tables
from pipeline.progress import notice

FILE = "captions.json"


def write(clips_folder: Path, videos: Mapping[str, Path]) -> None:
    """Takes the video of each sequence. Writes nothing if none has a caption."""
    texts = {}
    for sequence, video in videos.items():
        if file := paths.caption(video):
            try:
                texts[sequence] = " ".join(tables.read_text(file).split())
            except InputError as problem:  # no stage needs it
                notice(f"warning: a caption is left out: {problem}")
    if texts:
        with outputs.replacing(clips_folder / FILE) as new:
            new.write_text(json.dumps(texts, ensure_ascii=False, indent=1), encoding="utf-8")


def read(clips_folder: Path) -> dict[str, str]:
    path = clips_folder / FILE
    with unreadable(f"{path}: is damaged; run the stage clips again"):
        return json.loads(path.read_bytes()) if path.is_file() else {}
