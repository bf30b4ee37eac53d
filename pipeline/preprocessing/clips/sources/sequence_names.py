"""Makes names for sequences from their paths. They are safe as file names."""

import hashlib

LONGEST_NAME = 232
"""In bytes. File systems allow 255, and names in a report are longer, such as NAME_000000.real.mp4."""

SHORTENED_NAME = 210
"""This leaves room for the longest names, which the comparison of methods uses: NAME_000000.METHOD-SEED.mp4."""


def sequence_name(path: str) -> str:
    """Makes a name for clips from the path of a file or folder."""
    return short_name("".join(c if c.isalnum() or c in "-_." else "_" for c in path.replace("/", "-")).lstrip(".-"))


def short_name(name: str) -> str:
    """Replaces the end of a name by a hash if it is longer than LONGEST_NAME."""
    raw = name.encode()
    if len(raw) <= LONGEST_NAME:
        return name
    return f"{raw[: SHORTENED_NAME - 9].decode(errors='ignore')}-{hashlib.sha256(raw).hexdigest()[:8]}"
