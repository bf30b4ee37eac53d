"""Moves a page to data/. Up to release 0.18, the output of its stage was the folder in reports/."""

import shutil
from pathlib import Path

from pipeline import paths
from pipeline.engine.cache import foreign_files
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.io import outputs, page_links
from pipeline.project import create


def move(target: Target) -> None:
    """Moves the output, its entry in dvc.lock and its rule for git. Files of the user stay. It can be repeated."""
    page, lock = paths.page(target.dataset, target.stage), STAGES[target.stage].dvc_file.with_suffix(".lock")
    _replace_line(lock, f"    - path: {page}", f"    - path: {target.folder}\n")
    unfinished = target.folder.with_name(f"{outputs.UNFINISHED}{target.stage}-move")
    if outputs.has_stage_manifest(page) and not paths.manifest(target.folder).is_file():
        unfinished.mkdir(parents=True, exist_ok=True)
        create.add_lines(target.folder.with_name(".gitignore"), (f"/{target.stage}",))  # DVC adds it only if current
        shutil.move(page.resolve(), target.folder)
    if unfinished.exists():
        _return_foreign_files(target, page)
        unfinished.rmdir()
    page_links.renew(target.dataset, target.stage)
    _replace_line(paths.REPORTS / ".gitignore", f"/{page.name}", "")


def _return_foreign_files(target: Target, page: Path) -> None:
    """Moves the user's files back. Those in a folder of the page, which becomes a link, go to FOLDER.own."""
    while name := foreign_files.newest(target):
        (page.resolve() / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.move(target.folder / name, page / name)
    for folder in (folder for folder in page.glob("*/") if not folder.is_symlink()):
        if any(map(Path.is_file, (target.folder / folder.name).rglob("*"))):
            folder.rename(folder.with_name(f"{folder.name}.own"))
        else:
            shutil.rmtree(target.folder / folder.name, ignore_errors=True)


def _replace_line(file: Path, old: str, new: str) -> None:
    lines = file.read_text(encoding="utf-8").splitlines() if file.is_file() else []
    if old in lines:
        with outputs.replacing(file) as unfinished:
            unfinished.write_text("".join(new if line == old else f"{line}\n" for line in lines), encoding="utf-8")
