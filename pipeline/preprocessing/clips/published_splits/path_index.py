"""Finds the raw files that a line of a list such as val.txt means."""

from collections.abc import Collection

from pipeline.io import tables
from pipeline.io.images.files import IMAGES
from pipeline.io.video.files import VIDEOS

ENDINGS = (*IMAGES, *VIDEOS)

PathSegments = tuple[str, ...]
"""A path, without the extension of an image or video."""


class PathIndex:
    """Finds the files and folders that the entries of lists name."""

    def __init__(self, files: Collection[str], entries: Collection[str], *, skip_folder: bool = False) -> None:
        """Indexes files by path. `skip_folder` drops the last folder: KAIST lists V000/visible/I1.jpg as V000/I1."""
        last_segments = {segment for entry in entries for form in _possible_paths(entry) for segment in form[-1:]}
        self._respelled = _respell(last_segments, files)
        last_segments.update(self._respelled.values())
        self.files: dict[PathSegments, list[str]] = {}
        """Path -> the files in it."""
        for file in files:
            segments = _split_path(file)
            if skip_folder:
                segments = segments[:-2] + segments[-1:]
            for depth, segment in enumerate(segments, start=1):
                if segment in last_segments:
                    self.files.setdefault(segments[:depth], []).append(file)
        self._may_be_moved = not skip_folder  # without both its first and its last folders, a path is ambiguous
        self._by_ending: dict[PathSegments, list[PathSegments]] = {}
        for path in self.files:
            for start in range(len(path) - 1 if skip_folder else len(path)):  # a frame's number alone says too little
                self._by_ending.setdefault(path[start:], []).append(path)

    def find(self, entry: str, list_file: str) -> list[PathSegments]:
        """Returns the paths that end with the entry.

        If there are none, drops its first folders, which may be from another machine.
        """
        folder = _split_path(list_file)[:-1]
        forms = [form for form in _possible_paths(entry) if form]
        forms += [(*form[:-1], self._respelled[form[-1]]) for form in forms if form[-1] in self._respelled]
        for segments in forms:
            if segments in self._by_ending:
                return self._prefer_sequences(self._by_ending[segments])
            moved = (
                (*folder[:depth], *segments[start:])
                for start in range(len(segments))
                for depth in range(len(folder) + 1)
            )
            if self._may_be_moved and (path := next((path for path in moved if path in self.files), None)):
                return [path]
        return []

    def is_respelled(self, entry: str) -> bool:
        return any(form[-1] in self._respelled for form in _possible_paths(entry) if form)

    def _prefer_sequences(self, paths: list[PathSegments]) -> list[PathSegments]:
        """Returns the sequences among these paths, if there are any: 0001 may name a folder and many frames.

        Two matching images are a frame and its label image.
        """
        sequences = [
            path for path in paths if len(self.files[path]) > 1 or self.files[path][0].lower().endswith(VIDEOS)
        ]
        if sequences:
            return sequences
        return paths if len(paths) <= 2 else []


def _respell(names: Collection[str], files: Collection[str]) -> dict[str, str]:
    """Returns the video or folder that each name means with other zeros or capitals, if there is only one."""
    sequences = {file if file.lower().endswith(VIDEOS) else file.rpartition("/")[0] for file in files}
    spellings: dict[str, set[str]] = {}
    for segment in (segment for sequence in sequences for segment in _split_path(sequence)):
        spellings.setdefault(tables.loose_name(segment), set()).add(segment)
    similar = {name: spellings.get(tables.loose_name(name), set()) for name in names}
    return {name: min(found) for name, found in similar.items() if len(found) == 1 and name not in found}


def _possible_paths(entry: str) -> list[PathSegments]:
    """Returns the paths that an entry may mean: the whole line, or its first word, as in `a.avi 7`."""
    first = entry.partition(" ")[0]
    if first == entry or first.lower().endswith(ENDINGS):
        return [_split_path(first)]
    return [_split_path(entry)] if entry.lower().endswith(ENDINGS) else [_split_path(entry), _split_path(first)]


def _split_path(path: str) -> PathSegments:
    stem = path.rpartition(".")[0] if path.lower().endswith(ENDINGS) else path
    return tuple([segment for segment in tables.normalize_name(stem).split("/") if segment not in ("", ".", "..")])
