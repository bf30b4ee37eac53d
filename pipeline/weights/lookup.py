"""Finds the file or folder that a setting means: a name in weights.csv, a model on the hub, or a path."""

import re
from pathlib import Path

from pipeline import paths
from pipeline.errors import InputError
from pipeline.runtime.hashing import file_sha256, key_of
from pipeline.runtime.progress import notice
from pipeline.weights import downloads, hub
from pipeline.weights.cache_folder import download, writable_folder
from pipeline.weights.weights import TABLE, suggest_names, table


def path_of(name_or_path: str) -> Path:
    """Returns the path of the file or folder. Downloads what is on the hub or in a Python package if it is missing.

    OWNER/MODEL@COMMIT is a whole model on the hub, which is a folder.
    """
    if hub.is_pinned(name_or_path):
        return _hub_model_folder(name_or_path)
    if entry := table().get(name_or_path):
        if not entry.file.is_file():
            if not entry.comes_when_needed:
                raise InputError(f"{entry.name} has not been downloaded: {entry.how_to_get_it}")
            download(entry)
        return entry.file
    if name_or_path.startswith(hub.SHARED):
        pinned = hub.find(name_or_path).name
        raise InputError(
            f"{name_or_path} has no version: write {hub.SHARED}{pinned}, so that later runs use the same model"
        )
    path = paths.here_or_included(name_or_path).expanduser()
    if re.fullmatch(hub.NAME, name_or_path) and not path.parent.exists():
        raise InputError(
            f"{name_or_path} does not exist: "
            "for a model of the Hugging Face hub, add its commit, as in OWNER/MODEL@COMMIT"
        )
    if not name_or_path or not path.exists():
        allowed = "give the path of the weights or a name that `vid2vid weights list` shows"
        raise InputError(f"{path} does not exist: {allowed}{suggest_names(name_or_path)}")
    return path


def sha256_of(name_or_path: str) -> str:
    """Returns the sha256 of a file, or of all files in a folder. Raises InputError if it differs from the table.

    For a whole model on the hub, returns its commit, which is a hash, too.
    For a file that will be downloaded on first use, returns the hash in the table, so that planning needs no network.
    """
    if hub.is_pinned(name_or_path):
        return name_or_path.partition("@")[2]
    entry = table().get(name_or_path)
    if entry and entry.comes_when_needed and not entry.file.is_file():
        return entry.sha256
    path = path_of(name_or_path)
    if path.is_dir():
        return key_of(
            {file.relative_to(path).as_posix(): file_sha256(file) for file in sorted(path.rglob("*")) if file.is_file()}
        )
    sha256 = file_sha256(path)
    if entry and not sha256.startswith(entry.sha256):
        raise InputError(f"{path} has sha256 {sha256}, but {TABLE.name} has {entry.sha256}: {entry.how_to_get_it}")
    return sha256


def newest_shared(name: str) -> Path:
    """Returns the folder of hf:OWNER/MODEL. If the hub cannot be asked, takes the version that was downloaded last."""
    if hub.is_pinned(name):
        return path_of(name)
    try:
        return path_of(hub.find(name).name)
    except InputError as error:
        downloaded = paths.weights().glob(f"{_folder_name(name).partition('@')[0]}@*")
        newest = max(downloaded, key=lambda folder: folder.stat().st_mtime, default=None)
        if not newest:
            raise
        notice(f"{error}; {newest}, which was downloaded earlier, is used")
        return newest


def _hub_model_folder(name: str) -> Path:
    folder = paths.weights() / _folder_name(name)
    if not folder.is_dir():
        with downloads.download_lock(writable_folder()):
            if not folder.is_dir():
                hub.download(name, folder)
    return folder


def _folder_name(name: str) -> str:
    return name.removeprefix(hub.SHARED).replace("/", "--")
