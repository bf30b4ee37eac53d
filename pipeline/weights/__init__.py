"""Pretrained weights: weights.csv lists them by name, and `vid2vid weights` downloads them to a cache folder.

`path_of` resolves a name or path, and downloads small files when they are first needed.
"""

from pipeline.weights import downloads, hub, wheels
from pipeline.weights.cache_folder import writable_folder
from pipeline.weights.commands import add, fetch, show, verify
from pipeline.weights.known_file import PACKAGE, KnownFile
from pipeline.weights.loading import cached_network, drop_networks, load_once
from pipeline.weights.lookup import newest_shared, path_of, sha256_of
from pipeline.weights.weights import TABLE, named, table, to_fetch

__all__ = [
    "PACKAGE",
    "TABLE",
    "KnownFile",
    "add",
    "cached_network",
    "downloads",
    "drop_networks",
    "fetch",
    "hub",
    "load_once",
    "named",
    "newest_shared",
    "path_of",
    "sha256_of",
    "show",
    "table",
    "to_fetch",
    "verify",
    "wheels",
    "writable_folder",
]
