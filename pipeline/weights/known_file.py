"""A row of weights.csv: where a file comes from, and where it is kept."""

import hashlib
import re
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from urllib.parse import urlsplit

from pipeline import paths
from pipeline.runtime.hashing import file_sha256
from pipeline.runtime.progress import notice
from pipeline.weights import hub

PACKAGE = "pkg:pypi/"
"""Addresses continue with NAME@VERSION#FILE, for a file in a Python package."""
MD5_IN_NAME = re.compile(r"model_final_([0-9a-f]{6})\.pkl$")
"""The names of detectron2's files end with the first digits of their MD5, as its MODEL_ZOO.md says."""


@dataclass(frozen=True)
class KnownFile:
    name: str
    url: str
    sha256: str
    """May have only the first 8 digits, as in torch's file names. Empty if the makers publish only an MD5."""
    bytes: str
    """Size of the file, only for the user. `~` means about."""
    licence: str
    used_by: str
    """The setting in params.yaml that the weights are for, with the backend or network in brackets."""
    maker: str = ""
    second_url: str = ""
    """A Python package with the same file, if `url` is another address."""

    @property
    def _url_of_package(self) -> str:
        return next((url for url in (self.url, self.second_url) if url.startswith(PACKAGE)), "")

    @property
    def package(self) -> str:
        """NAME==VERSION of the Python package, or an empty string."""
        return self._url_of_package.removeprefix(PACKAGE).partition("#")[0].replace("@", "==")

    @property
    def file_in_package(self) -> str:
        return urlsplit(self._url_of_package).fragment

    @property
    def comes_when_needed(self) -> bool:
        """Whether the file is downloaded on first use. Others have licences or sizes that the user should see first."""
        return bool(self.package) or self.url.startswith(hub.SITE)

    @property
    def size(self) -> str:
        return f"{int(self.bytes.lstrip('~')) / 1e6:.1f} MB" if self.bytes else "unknown size"

    @property
    def file(self) -> Path:
        return paths.weights() / f"{self.name}{PurePosixPath(self.file_in_package or urlsplit(self.url).path).suffix}"

    def is_downloaded(self) -> bool:
        """Returns whether the file is there and has the right hash."""
        return self.file.is_file() and not self.hash_mismatch(self.file)

    def hash_mismatch(self, file: Path) -> str:
        """Returns how the hash of a file differs from the known one, or an empty string."""
        if self.sha256:
            algorithm, expected, actual = "sha256", self.sha256, file_sha256(file)
        elif in_name := MD5_IN_NAME.search(self.url):
            with file.open("rb") as content:
                md5 = hashlib.file_digest(content, lambda: hashlib.md5(usedforsecurity=False))
            algorithm, expected, actual = "MD5", in_name[1], md5.hexdigest()
        else:
            notice(f"warning: {self.name} is not checked, because weights.csv has no hash for it")
            return ""
        return "" if actual.startswith(expected) else f"its {algorithm} is {actual}, but weights.csv has {expected}"

    @property
    def how_to_get_it(self) -> str:
        return (
            f"download it with `vid2vid weights fetch {self.name}`, "
            f"or add a file that you have with `vid2vid weights add {self.name} FILE`"
        )
