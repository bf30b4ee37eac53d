"""Downloads files from the Hugging Face hub and from other addresses. wheels.py takes files out of Python packages."""

import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from http.client import HTTPException
from pathlib import Path
from urllib.request import Request, urlopen

from filelock import FileLock
from tqdm import tqdm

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


def from_address(url: str, file: Path) -> None:
    """Downloads with urllib, because torch.hub has no timeout, and takes seconds to import."""
    try:
        with urlopen(Request(url, headers={"User-Agent": "vid2vid"}), timeout=TIMEOUT_SECONDS) as response:
            size = int(response.headers.get("Content-Length", 0))
            with file.open("wb") as saved, tqdm.wrapattr(saved, "write", size, disable=None) as with_progress:
                shutil.copyfileobj(response, with_progress)
    except (OSError, HTTPException) as error:
        raise InputError(f"{url}: {one_line(error)}") from None


@contextmanager
def download_lock(folder: Path) -> Iterator[None]:
    """Waits until no other process downloads to the folder.

    On drives without file locks, two may download the same file, which is safe.
    """
    with ExitStack() as held:
        with suppress(OSError):
            held.enter_context(FileLock(folder / ".lock", fallback_to_soft=False))  # a soft lock would outlast a kill
        yield
