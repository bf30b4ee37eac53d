"""Prefect's runner, changed to outlast outages, start the runs of a dataset in order, and stop all runs at once.

It uses private attributes, which is one reason why pyproject.toml pins Prefect's minor version.
"""

import asyncio
import signal
import tempfile
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import httpx
from prefect.client.schemas.objects import FlowRun
from prefect.runner import Runner

from flows import connection, run_queue
from pipeline.runtime import log

STOP_SECONDS = 120.0
"""How long runs may take to save their state when the server stops. docs/systemd/vid2vid.service allows for it."""


class ProjectRunner(Runner):
    def __init__(self, query_seconds: float) -> None:
        super().__init__(pause_on_shutdown=False, query_seconds=query_seconds, limit=None)  # waiting runs would count
        # Prefect's default folder is writable only by the first user of this host. Prefect removes ours at exit.
        self._tmp_dir = Path(tempfile.mkdtemp(prefix="vid2vid-runner-"))
        self._starting: dict[object, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._is_in_outage = False

    async def __aenter__(self) -> Any:
        await super().__aenter__()
        poller: Any = self._scheduled_run_poller
        poller._get_scheduled_flow_runs = partial(self._poll, poller._get_scheduled_flow_runs)
        poller._submit_run = partial(self._submit_in_order, poller._submit_run)
        return self

    def handle_sigterm(self, *_: Any, **__: Any) -> None:
        signal.raise_signal(signal.SIGINT)  # as after Ctrl-C, the runs are cancelled

    async def stop_runs(self) -> None:
        """Signals all runs, the newest first, so that no waiting run gets its turn. Waits until they have ended."""
        self.stopping = True
        processes = self._process_manager._process_map
        for process in reversed([*processes.values()]):
            with suppress(ProcessLookupError):
                process.graceful_kill()
        if processes:
            log.say(f"Cancelling the runs. They have {STOP_SECONDS:.0f} s to save their state.")
        deadline = time.monotonic() + STOP_SECONDS
        while processes and time.monotonic() < deadline:
            await asyncio.sleep(0.1)
        await self.astop()

    async def _poll(self, get_runs: Callable[[], Awaitable[list[FlowRun]]]) -> list[FlowRun]:
        """Returns no runs during an outage. After three failed polls, Prefect would exit and kill all runs."""
        try:
            runs = await get_runs()
        except httpx.HTTPError as error:
            if not connection.is_temporary(error):
                raise
            if not self._is_in_outage:
                problem = connection.describe_error(str(self._client.api_url), error)
                log.warn(f"warning: {problem}: runs continue, and new ones start when it is back")
            self._is_in_outage = True
            return []
        self._is_in_outage = False
        return runs

    async def _submit_in_order(self, submit: Callable[..., Awaitable[None]], run: FlowRun, *arguments: Any) -> None:
        """Starts a run once the earlier ones of its dataset are in the queue. Prefect calls this by scheduled time."""
        lock = self._starting[run.id if run.parameters.get("dry") else run.parameters.get("dataset")]
        await lock.acquire()
        queued = asyncio.create_task(_wait_until_queued(str(run.id)))
        queued.add_done_callback(lambda _: lock.release())
        try:
            if not self.stopping:  # otherwise, it stays scheduled
                await submit(run, *arguments)
        finally:
            queued.cancel()


async def _wait_until_queued(flow_run: str) -> None:
    while not run_queue.has_ticket(flow_run):
        await asyncio.sleep(0.1)
