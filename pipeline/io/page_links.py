"""Shows the web page of a stage in reports/, by symbolic links to its output.

DVC deletes an output with all that is in it. So the output is in data/, and reports/NAME/ may have files of the user.
Only files are linked: through a link to a folder, such files would end up in the output.
The links belong in git, which makes the page appear after `dvc pull`.
"""

import os
from pathlib import Path

from pipeline import paths
from pipeline.errors import InputError
from pipeline.io import folders, outputs


def renew(dataset: str, stage: str) -> None:
    """Links to each file of the output, unless that is missing. Raises InputError if a name is taken."""
    output, page = paths.stage(dataset, stage), paths.page(dataset, stage)
    if stage not in paths.PAGES or not paths.manifest(output).is_file():
        return
    is_used = (output / "index.html").is_file()
    files = (file.relative_to(output) for file in output.rglob("*") if is_used and not file.is_dir())
    names = {name for name in files if not any(map(folders.is_hidden, name.parts))}
    for link in find(dataset, stage):
        if link.relative_to(page) not in names:
            link.unlink(missing_ok=True)
    for folder in (page / name for name in {parent for name in names for parent in name.parents[:-1]}):
        if folder.is_symlink() or folder.is_file():
            raise InputError(f"{folder} would be replaced by a folder of the page: move it away")
    for name in sorted(names):
        _link(page / name, output / name)


def find(dataset: str, stage: str) -> list[Path]:
    """Returns the links of a page, also broken ones."""
    page = paths.page(dataset, stage)
    entries = sorted(page.rglob("*")) if stage in paths.PAGES else []
    return [entry for entry in entries if _text(entry).endswith(f"{dataset}/{stage}/{entry.relative_to(page)}")]


def _link(link: Path, file: Path) -> None:
    text = os.path.relpath(file, link.parent.resolve())
    if link.is_symlink() and _text(link) == text:
        return
    is_own = _text(link).endswith("/".join(file.parts[1:])) or outputs.have_same_content(link, file)  # after `cp -L`
    if os.path.lexists(link) and not is_own:
        raise InputError(f"{link} would be replaced by a link to {file}: move it away")
    link.parent.mkdir(parents=True, exist_ok=True)
    link.unlink(missing_ok=True)
    try:
        link.symlink_to(text)
    except OSError:  # a drive without links, such as exFAT, has the page only in data/
        return


def _text(link: Path) -> str:
    """Returns where a link points. `dvc exp apply` turns a link that git lacks into a file with this text."""
    if link.is_symlink():
        return str(link.readlink())
    text = link.read_text(errors="replace") if link.is_file() and link.stat().st_size < 1024 else ""
    return text if text.startswith("../") and "\n" not in text else ""
