"""Prefect's runner, changed to outlast outages, start the runs of a dataset in order, end pauses, and stop all runs.

It uses private attributes, which is one reason why pyproject.toml pins Prefect's minor version.
"""

import asyncio
import signal
import tempfile
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import partial
from operator import attrgetter
from pathlib import Path
from typing import Any
from uuid import UUID

import httpx
from prefect import State
from prefect.client.schemas.filters import FlowRunFilter
from prefect.client.schemas.objects import FlowRun
from prefect.exceptions import ObjectNotFound
from prefect.runner import Runner
from prefect.states import Scheduled

from flows import attempts, connection, environment, run_queue
from pipeline.runtime import log

STOP_SECONDS = 120.0
"""How long runs may take to save their state when the server stops. docs/systemd/vid2vid.service allows for it."""
REPORT_SECONDS = 10.0
"""How long runs that have saved may then try to report their end."""
RESUME_AHEAD = timedelta(seconds=6)
"""A pause ends this long before its timeout, after which Prefect would fail the run."""
PAUSED_RUNS = FlowRunFilter.model_validate(
    {"tags": {"all_": [environment.TAG]}, "deployment_id": {"is_null_": False}, "state": {"type": {"any_": ["PAUSED"]}}}
)


class ProjectRunner(Runner):
    def __init__(self, query_seconds: float) -> None:
        super().__init__(pause_on_shutdown=False, query_seconds=query_seconds, limit=None)  # waiting runs would count
        # Prefect's default folder is writable only by the first user of this host. Prefect removes ours at exit.
        self._tmp_dir = Path(tempfile.mkdtemp(prefix="vid2vid-runner-"))
        self._starting: set[object] = set()  # queues with a run that is submitted, but has no ticket yet
        self._is_in_outage = False

    async def __aenter__(self) -> Any:
        await super().__aenter__()
        poller: Any = self._scheduled_run_poller
        poller._get_scheduled_flow_runs = partial(self._poll, poller._get_scheduled_flow_runs)
        poller._submit_run = partial(self._submit, poller._submit_run)
        manager: Any = self._process_manager
        kill = manager.kill  # it would give a cancelled training only 30 s
        manager.kill = lambda run, grace_seconds=0, **options: kill(run, STOP_SECONDS, **options)
        return self

    def handle_sigterm(self, *_: Any, **__: Any) -> None:
        signal.raise_signal(signal.SIGINT)  # as after Ctrl-C, the runs are cancelled

    async def stop_runs(self) -> list[UUID]:
        """Signals all runs, the newest first, so that no waiting run gets its turn. Waits for, and returns them."""
        self.stopping = True
        processes = self._process_manager._process_map
        if processes or self._starting:
            log.say(f"Cancelling the runs. They have {STOP_SECONDS:.0f} s to save their state.")
        signalled: list[UUID] = []
        deadline = time.monotonic() + STOP_SECONDS
        while (processes or self._starting) and time.monotonic() < deadline:
            # A run that is still starting has no process yet, so check for new processes until the deadline.
            for run in reversed([run for run in processes if run not in signalled]):
                signalled.append(run)
                with suppress(ProcessLookupError):
                    processes[run].graceful_kill()
            if not (self._starting or any(run_queue.has_ticket(str(run)) for run in processes)):
                deadline = min(deadline, time.monotonic() + REPORT_SECONDS)
            await asyncio.sleep(0.1)
        for process in processes.values():
            with suppress(ProcessLookupError):
                process.hard_kill()
        processes.clear()  # during an outage, Prefect would try for a minute to cancel each
        return signalled

    async def _poll(self, get_runs: Callable[[], Awaitable[list[FlowRun]]]) -> list[FlowRun]:
        """Returns no runs during an outage. After three failed polls, Prefect would exit and kill all runs."""
        try:
            await self._end_pauses()
            runs = await get_runs()
        except httpx.HTTPError as error:
            if not connection.is_temporary(error):
                raise
            if not self._is_in_outage:
                problem = connection.describe_error(error)
                log.warn(f"warning: {problem}: runs continue, and new ones start when it is back")
            self._is_in_outage = True
            return []
        self._is_in_outage = False
        return [] if self.stopping else self._next_runs(runs)

    async def _end_pauses(self) -> None:
        """Resumes runs at the timeout of their pause, as the dialog in the UI promises."""
        for run in await self._client.read_flow_runs(flow_run_filter=PAUSED_RUNS):
            timeout = run.state.state_details.pause_timeout if run.state else None
            if timeout and timeout < datetime.now(UTC) + RESUME_AHEAD:
                resuming: State[Any] = Scheduled(name="Resuming", scheduled_time=timeout)
                with suppress(ObjectNotFound):
                    await self._client.set_flow_run_state(run.id, resuming, force=True)

    def _next_runs(self, runs: list[FlowRun]) -> list[FlowRun]:
        """Returns the earliest run of each queue in which no run is starting. The others stay scheduled."""
        earliest: dict[object, FlowRun] = {}
        for run in sorted(runs, key=attrgetter("next_scheduled_start_time")):
            earliest.setdefault(_queue_of(run), run)
        return [run for queue, run in earliest.items() if queue not in self._starting]

    async def _submit(self, submit: Callable[..., Awaitable[None]], run: FlowRun, *arguments: Any) -> None:
        """Executes a run. It counts as starting until it has a ticket or has ended."""
        self._starting.add(_queue_of(run))
        queued = asyncio.create_task(_wait_until_queued(str(run.id)))
        queued.add_done_callback(lambda _: self._starting.discard(_queue_of(run)))
        try:
            with suppress(httpx.HTTPError):  # the run does the same, but the UI may see it Running just before
                await asyncio.to_thread(attempts.show_start, run.id)
            await submit(run, *arguments)
        finally:
            queued.cancel()


def _queue_of(run: FlowRun) -> object:
    """Returns the run's dataset. A dry run waits for no other run, so it has its own queue."""
    return run.id if run.parameters.get("dry") else run.parameters.get("dataset")


async def _wait_until_queued(flow_run: str) -> None:
    while not run_queue.has_ticket(flow_run):
        await asyncio.sleep(0.1)
