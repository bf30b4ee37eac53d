"""Keeps the videos, images and models that commands write out of the project's git repository."""

import os
import re
import subprocess
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from pipeline import paths

CHANGES_RESULTS = False  # see runtime/fingerprint.py


def rule(path: Path) -> str:
    """Returns the pattern that matches only this relative path."""
    return "".join("/" + re.sub(r"[\\*?[ ]", r"\\\g<0>", part) for part in path.parts)


def exclude(outputs: Iterable[Path]) -> None:
    """Adds the outputs to .git/info/exclude. Unlike a .gitignore, that changes no commit and no output."""
    if not paths.PARAMS.is_file():
        return
    with suppress(FileNotFoundError, PermissionError, subprocess.CalledProcessError):  # then git stages nothing
        found = _git("rev-parse", "--show-toplevel", "--git-path", "info/exclude", check=True)
        top, file = map(Path, found.splitlines())
        real = (path.parent.resolve() / path.name for path in outputs)
        inside = {str(path) for path in real if top in path.parents}
        ignored = _git("check-ignore", "--no-index", "--stdin", "-z", text="\0".join(inside)).split("\0")
        if rules := [rule(Path(name).relative_to(top)) for name in sorted(inside.difference(ignored))]:
            file.parent.mkdir(exist_ok=True)
            with file.open("ab") as opened:
                opened.write(os.fsencode("\n".join(["", *rules, ""])))


def hides(model: Path) -> bool:
    """Returns whether git ignores the weights of a model in the project."""
    weights = model / "generator.safetensors" if model.is_dir() else model
    with suppress(FileNotFoundError):  # there is no git
        return not model.is_absolute() and bool(_git("check-ignore", "--", str(weights)))
    return False


def _git(*arguments: str, text: str = "", check: bool = False) -> str:
    done = subprocess.run(["git", *arguments], input=os.fsencode(text), capture_output=True, check=check)
    return os.fsdecode(done.stdout)
