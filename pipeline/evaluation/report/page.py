"""Writes web pages from the templates in this folder, or from others by their path in the repository."""

import re
from collections.abc import Iterable
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from jinja2 import Environment, FileSystemLoader, StrictUndefined

from pipeline import paths


def write(out: Path, template: str, values: dict[str, Any]) -> None:
    """Writes index.html into `out`. All templates need the values `name` and `key`, which stand at the bottom."""
    folder = FileSystemLoader([Path(__file__).parent, paths.CHECKOUT])
    environment = Environment(
        loader=folder, autoescape=True, undefined=StrictUndefined, trim_blocks=True, lstrip_blocks=True
    )
    (out / "index.html").write_text(environment.get_template(template).render(values), encoding="utf-8")


def written_files(out: Path, heading: str, others: Iterable[str] = ()) -> list[str] | None:
    """Returns the page in `out`, its media and the `others`. None unless its heading matches this pattern."""
    file = out / "index.html"
    text = file.read_text(encoding="utf-8", errors="replace") if file.is_file() else ""
    if not re.search(f"<h1>{heading}</h1>", text):
        return None
    return [file.name, *others, *map(unquote, re.findall(r'(?:src|poster)="(media/[^"]+)"', text))]
