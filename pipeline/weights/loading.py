"""Keeps networks in memory, so that a process loads each only once."""

from collections.abc import Callable
from functools import cache, lru_cache
from pathlib import Path
from typing import Any

_network_caches: list[Any] = []


def load_once[T](load: Callable[..., T], path: Path, *arguments: Any) -> T:
    """Returns `load(path, *arguments)`, cached in this process until the file or folder is replaced."""
    state = path.stat()
    return _load_version(load, (state.st_ino, state.st_mtime_ns), path, *arguments)


@lru_cache(maxsize=3)
def _load_version[T](load: Callable[..., T], version: object, path: Path, *arguments: Any) -> T:
    """Calls `load`. `version` only serves to tell the entries of the cache apart."""
    return load(path, *arguments)


def cached_network[T](load: Callable[[str], T]) -> Callable[[str], T]:
    """Decorates a function like `functools.cache`, for a network that stays loaded until `drop_networks`."""
    cached = cache(load)
    _network_caches.append(cached)
    return cached


def drop_networks() -> None:
    """Forgets what `load_once` and `cached_network` have loaded."""
    for cached in (_load_version, *_network_caches):
        cached.cache_clear()
