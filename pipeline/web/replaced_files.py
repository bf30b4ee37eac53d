"""Keeps copies of the files that a page changes or deletes: another program may have written them."""

import hashlib
from pathlib import Path

from pipeline.io import outputs


def keep_copy(file: Path, folder: Path) -> None:
    """Copies the file to .replaced/ in `folder`, which git and runs ignore. Each version has its own name."""
    content, copies = file.read_bytes(), folder / ".replaced"
    with outputs.replacing(copies / f"{file.stem}.{hashlib.sha256(content).hexdigest()[:8]}{file.suffix}") as copy:
        copy.write_bytes(content)
    if not (copies / ".gitignore").exists():
        (copies / ".gitignore").write_text("*\n")
