"""Runs the slow steps of the edit page, each in a thread.

A job is named by all that it depends on, so it only runs again when one of these changes.
"""

import time
import traceback
from collections.abc import Callable, Hashable, Iterable, Iterator
from contextlib import contextmanager
from enum import IntEnum
from threading import Thread
from typing import Any

from pipeline.errors import InputError

PAUSE = 0.02
"""In seconds: how often a waiting job looks whether it may continue."""


class Priority(IntEnum):
    """A job waits while one with a lower number runs."""

    PAINT = 0
    BEFORE_CUTS = 1
    """Following a thing while the cuts of the footage are not known yet."""
    READING = 2
    """Finding the cuts, and looking at the keyframes."""
    THING = 3
    """Following a thing."""
    BACKGROUND = 4
    LOOK = 5


class Cancelled(Exception):
    pass


class PageJob:
    """A slow step, with its progress and its result."""

    def __init__(self, jobs: Jobs, job_id: Hashable, title: str, priority: Priority) -> None:
        self.id, self.title, self.priority = job_id, title, priority
        self.result: Any = None
        """The work may set it early, to what it has so far."""
        self.progress: float | None = None
        self.reused = 0.0
        """The share of the progress that took no time."""
        self.problem = ""
        self.notices: list[str] = []
        self.is_running, self.is_cancelled = True, False
        self._jobs, self._start = jobs, time.monotonic()

    @property
    def seconds(self) -> float:
        """How long it has worked, without its pauses."""
        return time.monotonic() - self._start

    @property
    def is_done(self) -> bool:
        return not self.is_running and not self.problem

    def wait_for_turn(self) -> None:
        """Waits for more urgent work. Raises Cancelled if the result is no longer wanted."""
        while not self.is_cancelled and self._jobs.must_wait(self):
            time.sleep(PAUSE)
            self._start += PAUSE
        if self.is_cancelled:
            raise Cancelled

    def with_progress[T](self, items: Iterable[T], total: int | None = None) -> Iterator[T]:
        """Calls `wait_for_turn` before each item. With a total, also counts the progress."""
        for done, item in enumerate(items, start=1):
            self.wait_for_turn()
            yield item
            self.progress = done / total if total else self.progress


class Jobs:
    """Starts the jobs that are wanted, lets the more urgent ones work first, and cancels the others."""

    def __init__(self) -> None:
        self.finished = 0
        """Counts the jobs that have ended."""
        self._jobs: dict[Hashable, PageJob] = {}
        self._wanted: set[Hashable] = set()
        self._threads: list[Thread] = []
        self._pauses: list[object] = []
        self._quiet_until = 0.0

    def __iter__(self) -> Iterator[PageJob]:
        return iter([*self._jobs.values()])

    def want(self, job_id: Hashable, title: str, priority: Priority, work: Callable[[PageJob], Any]) -> PageJob:
        """Returns the job with this id, and starts it if it is new."""
        self._wanted.add(job_id)
        if job_id not in self._jobs:
            job = self._jobs[job_id] = PageJob(self, job_id, title, priority)
            self._threads = [
                *filter(Thread.is_alive, self._threads),
                Thread(target=self._run, args=(job, work), daemon=True),
            ]
            self._threads[-1].start()
        return self._jobs[job_id]

    def cancel_others(self) -> None:
        """Cancels and forgets all jobs that have not been wanted since the last call."""
        for job_id in self._jobs.keys() - self._wanted:
            self._jobs.pop(job_id).is_cancelled = True
        self._wanted = set()

    def forget_failed(self) -> None:
        """Forgets the jobs that have failed, so that they run again when they are wanted next."""
        self._jobs = {job_id: job for job_id, job in self._jobs.items() if not job.problem}

    def stop(self) -> None:
        """Cancels all jobs and waits for them, because Python must not end while a thread computes in a library."""
        self._wanted = set()
        self.cancel_others()
        for thread in self._threads:
            thread.join(timeout=5)

    @contextmanager
    def paused(self, seconds_after: float = 0.0) -> Iterator[None]:
        """Pauses all jobs except paint during the block, and for some seconds, since a further click often follows."""
        self._pauses.append(token := object())
        try:
            yield
        finally:
            self._quiet_until = max(self._quiet_until, time.monotonic() + seconds_after)
            self._pauses.remove(token)

    @property
    def is_paused(self) -> bool:
        return bool(self._pauses)

    def must_wait(self, job: PageJob) -> bool:
        if job.priority > Priority.PAINT and (self.is_paused or time.monotonic() < self._quiet_until):
            return True
        return any(other.is_running and other.priority < job.priority for other in self)

    def _run(self, job: PageJob, work: Callable[[PageJob], Any]) -> None:
        try:
            job.result = work(job)
        except Cancelled:
            job.problem = "cancelled"
        except InputError as error:
            job.problem = str(error)
        except Exception as error:  # the page continues with the other layers
            traceback.print_exc()
            job.problem = f"{job.title} has failed ({type(error).__name__}): the terminal says more"
        finally:
            job.is_running = False
            self.finished += 1
