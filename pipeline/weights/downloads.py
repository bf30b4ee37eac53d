"""Downloads files from the Hugging Face hub and from other addresses. wheels.py takes files out of Python packages."""

import fcntl
import socket
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.client import HTTPException
from importlib import import_module
from pathlib import Path

from pipeline.errors import InputError, as_input_error, one_line
from pipeline.runtime.hashing import file_sha256
from pipeline.weights.hub import SITE

TIMEOUT_SECONDS = 60


def from_hub(url: str, sha256: str) -> Path:
    """Returns the path in the hub's own cache, which keeps the file. `url`: OWNER/MODEL/resolve/COMMIT/FILE on the hub.

    That cache does not check its files. If the hash does not begin with `sha256`, the file is downloaded once more.
    """
    from huggingface_hub import hf_hub_download  # takes a second

    owner, model, _, commit, file = url.removeprefix(SITE).split("/", 4)
    with as_input_error(f"{url}: the download failed"):
        cached = hf_hub_download(f"{owner}/{model}", file, revision=commit)
        if not file_sha256(Path(cached)).startswith(sha256):
            cached = hf_hub_download(f"{owner}/{model}", file, revision=commit, force_download=True)
    return Path(cached).resolve()


def bytes_from_hub(url: str) -> int:
    """Returns the bytes that a running `from_hub` has written so far."""
    from huggingface_hub.constants import HF_HUB_CACHE

    owner, model, _ = url.removeprefix(SITE).split("/", 2)
    with suppress(FileNotFoundError):  # it has just finished
        return sum(
            file.stat().st_size for file in Path(HF_HUB_CACHE).glob(f"models--{owner}--{model}/blobs/*.incomplete")
        )
    return 0


def from_address(url: str, file: Path) -> None:
    # Importing torch takes seconds.
    # It is imported by name, because stages that only read weights do not compute with torch.
    torch_hub = import_module("torch.hub")
    socket.setdefaulttimeout(TIMEOUT_SECONDS)
    try:
        torch_hub.download_url_to_file(url, str(file), progress=sys.stderr.isatty())
    except (OSError, HTTPException) as error:
        raise InputError(f"{url}: {one_line(error)}") from None


@contextmanager
def download_lock(folder: Path) -> Iterator[None]:
    """Waits until no other process downloads to the folder.

    On drives without file locks, two may download the same file, which is safe.
    """
    with (folder / ".lock").open("a") as file:  # closing the file releases the lock
        with suppress(OSError):
            fcntl.flock(file, fcntl.LOCK_EX)
        yield
