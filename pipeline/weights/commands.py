"""`vid2vid weights list`, `fetch`, `add` and `verify`."""

from pathlib import Path

from pipeline import paths
from pipeline.errors import InputError
from pipeline.runtime import log
from pipeline.weights import hub
from pipeline.weights.cache_folder import copy_checked, download, writable_folder
from pipeline.weights.lookup import path_of, sha256_of
from pipeline.weights.weights import TABLE, named, table


def show() -> None:
    for entry in table().values():
        print(f"{entry.name}: {entry.size}, {'downloaded' if entry.file.is_file() else 'not downloaded'}")
        print(f"    for {entry.used_by}; by {entry.maker}; licence: {entry.licence}")
    print(f"Folder: {paths.weights()}\nURLs: {TABLE}")


def fetch(names: list[str]) -> None:
    """Downloads files that are missing or have the wrong hash, and models on the hub.

    A file that fails does not stop the others.
    """
    for model in filter(hub.is_pinned, names):
        log.say(f"{model}: in {path_of(model)}")
    problems = []
    for entry in [named(name) for name in names if not hub.is_pinned(name)]:
        if entry.is_downloaded():
            log.say(f"{entry.name}: already in {entry.file}")
            continue
        try:
            download(entry)
            log.say(f"{entry.name}: saved as {entry.file}")
        except InputError as error:
            problems.append(str(error))
    if problems:
        raise InputError("\n".join(dict.fromkeys(problems)))


def add(name: str, file: Path) -> None:
    """Copies a file to the cache folder if its hash is right."""
    entry = named(name)
    if not file.is_file():
        raise InputError(f"{file} is not a file")
    writable_folder()
    copy_checked(file, entry, str(file))
    print(f"{name}: saved as {entry.file}")


def verify(names: list[str]) -> None:
    """Checks the hashes of files. By default, checks all that have been downloaded."""
    for name in names or [name for name, entry in table().items() if entry.file.is_file()]:
        entry = named(name)
        path_of(entry.name)  # downloads it, or says how to get it
        sha256 = sha256_of(entry.name)
        if mismatch := entry.hash_mismatch(entry.file):
            raise InputError(f"{entry.file} is not {name}: {mismatch}; {entry.how_to_get_it}")
        print(f"{name}: ok, sha256 {sha256}")
