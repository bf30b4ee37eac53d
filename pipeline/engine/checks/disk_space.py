"""Tells after the first clips of a stage whether the others will fit on the disk."""

import shutil
from pathlib import Path

from pipeline.engine.plan import Job
from pipeline.errors import InputError
from pipeline.io.store import walk_files
from pipeline.runtime.progress import as_bytes, notice

FIRST_CLIPS = 8


class DiskForecast:
    """Forecasts the size of a stage's output.

    It assumes that a result grows with the files that it is made of: the raw files, or the frames of the clip.
    """

    def __init__(self, title: str, jobs: list[Job], out: Path) -> None:
        self._title, self._out = title, out
        self._store = jobs[0].store
        self._waiting = {job.name: job for job in jobs}
        self._sizes: list[tuple[int, int]] = []
        """Bytes of the result and of the input, for each finished job."""

    def add(self, name: str) -> None:
        """Counts a job that has ended. Raises InputError if the rest does not fit even at the best rate so far.

        Warns at the mean rate.
        """
        job = self._waiting.pop(name)
        if len(self._sizes) < FIRST_CLIPS and job.is_stored():
            self._sizes.append((folder_bytes(self._store.path(job.key)), _input_bytes(job)))
            if len(self._sizes) == FIRST_CLIPS:
                self._check()

    def _check(self) -> None:
        inputs_left = sum(map(_input_bytes, self._waiting.values()))
        least = inputs_left * min(made / read for made, read in self._sizes)
        likely = inputs_left * sum(made for made, _ in self._sizes) / sum(read for _, read in self._sizes)
        # on another drive than the store, the output is a copy
        folder = min(self._store.root, self._out, key=free_bytes)
        free = free_bytes(folder)
        problem = (
            f"{self._title} needs about {as_bytes(likely)} more, but the drive of {folder} has {as_bytes(free)} free"
        )
        # The size of a video says little about that of its frames.
        sequences = [job.arguments["sequence"] for job in self._waiting.values() if "sequence" in job.arguments]
        has_videos = any(len(sequence.files) == 1 for sequence in sequences)
        if least > free and not has_videos:
            raise InputError(
                f"{problem}: free some, or see Disk space in docs/speed-and-cost.md; finished work is kept"
            )
        if likely > free:
            notice(f"warning: {problem}")


def _input_bytes(job: Job) -> int:
    if "sequence" in job.arguments:
        files = [job.arguments["root"] / file for file in job.arguments["sequence"].files]
    else:
        files = [*job.arguments["clips"].glob("frames.*")] if "clips" in job.arguments else []
    return max(1, sum(file.stat().st_size for file in files if file.is_file()))


def folder_bytes(folder: Path) -> int:
    return sum(file.stat().st_size for file in walk_files(folder))


def free_bytes(folder: Path) -> int:
    """Returns the free space on the drive of a folder, which need not exist yet."""
    return shutil.disk_usage(next(path for path in (folder, *folder.parents) if path.exists())).free
