"""Writes web pages from the templates in this folder, or from others by their path in the repository."""

from pathlib import Path
from typing import Any

from jinja2 import Environment, FileSystemLoader, StrictUndefined

from pipeline import paths


def write(out: Path, template: str, values: dict[str, Any]) -> None:
    """Writes index.html into `out`. All templates need the values `name` and `key`, which stand at the bottom."""
    folder = FileSystemLoader([Path(__file__).parent, paths.CHECKOUT])
    environment = Environment(
        loader=folder, autoescape=True, undefined=StrictUndefined, trim_blocks=True, lstrip_blocks=True
    )
    (out / "index.html").write_text(environment.get_template(template).render(values), encoding="utf-8")
