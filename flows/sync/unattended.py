"""Runs git and DVC without prompts, stops them when they stall, and retries network failures."""

import os
import re
import signal
import subprocess
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

import psutil  # type: ignore[import-untyped]

from flows import environment
from pipeline.errors import InputError
from pipeline.runtime import log

NO_PROMPTS = {"GIT_TERMINAL_PROMPT": "0", "SSH_ASKPASS": "", "SSH_ASKPASS_REQUIRE": "never", "GCM_INTERACTIVE": "never"}
"""GIT_ASKPASS and core.askPass stay in effect, because workers use them to supply a token."""
MAX_ERROR_CHARACTERS = 600
STALL_SECONDS = 900
"""A stalled connection would otherwise block all runs in the clone."""
IDLE_CPU_SECONDS, IDLE_BYTES = 1, 100_000
"""Polling and keep-alive messages use less than this in STALL_SECONDS."""
RETRY_DELAYS = (5, 30)
"""In seconds."""
NETWORK_FAILURE = re.compile(
    r"(?i)(not|n't|failed to|unable to) (connect|resolve host)|connection (was )?(refused|reset|closed|lost|aborted)"
    r"|timed out|time-?out|unreachable|no route to host|name resolution|disconnect|hung up|early EOF|empty reply"
    r"|(error:|HTTP) (429|50[0234])|service ?unavailable|bad gateway|internal (server )?error|SlowDown"
)
REJECTION = re.compile(r"(?i)rejected\]|denied|forbidden|authentication failed|HTTP 4[01]\d")


class SyncError(InputError):
    """An error that may quote a URL. Its message has no credentials."""

    def __init__(self, problem: str, cause: str = "") -> None:
        shown = without_credentials(" ".join(cause.split()))[:MAX_ERROR_CHARACTERS]
        super().__init__(without_credentials(problem) + (f" ({shown})" if shown else ""))
        self.is_network_failure = bool(NETWORK_FAILURE.search(cause or problem)) and not REJECTION.search(cause)


def without_credentials(text: str) -> str:
    """Removes user names, passwords and query strings from the URLs in `text`."""
    text = re.sub(r"(?<=://)[^/@]*@([^/\s]*@)?", "", text)
    return re.sub(r"(://[^\s?]*)\?[^\s']*", r"\1", text)


def with_retries[T](transfer: Callable[[], T]) -> T:
    """Calls `transfer`, and again after a network failure. Converts any InputError to a SyncError.

    A library such as `tenacity` would need NETWORK_FAILURE, too: git's exit status does not tell the cause.
    """
    delays = list(RETRY_DELAYS)
    while True:
        try:
            return transfer()
        except InputError as error:
            failure = error if isinstance(error, SyncError) else SyncError(str(error))
        if not (failure.is_network_failure and delays):
            raise failure
        log.warn(f"warning: {failure}; retrying in {delays[0]} seconds")
        time.sleep(delays.pop(0))


def run_unattended(command: Sequence[str], problem: str, /, **variables: str) -> str:
    """Returns the output of a command. It runs in a session without a terminal, so ssh cannot ask for a passphrase."""
    try:
        process = subprocess.Popen(
            command,
            env=environment.variables(**NO_PROMPTS, **variables),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,
        )
    except FileNotFoundError:
        raise InputError(f"a synced run needs {command[0]}: install it") from None
    with process:
        try:
            output, errors = _wait_unless_stalled(process, problem)
        finally:
            if process.poll() is None:  # unlike SIGKILL, SIGTERM lets git remove its lock files
                os.killpg(process.pid, signal.SIGTERM)
    if process.returncode:
        raise SyncError(problem, errors.decode(errors="replace"))
    return os.fsdecode(output).rstrip("\n")


def _wait_unless_stalled(process: subprocess.Popen[bytes], problem: str) -> tuple[bytes, bytes]:
    """Returns stdout and stderr. There is no limit on the total time, because a large transfer takes hours.

    Git's `http.lowSpeedTime` would cover neither ssh nor DVC.
    """
    before = 0.0
    while True:
        with suppress(subprocess.TimeoutExpired):
            return process.communicate(timeout=STALL_SECONDS)
        activity = _activity(psutil.Process(process.pid))
        if abs(activity - before) < 1:
            raise SyncError(problem, f"timed out after {STALL_SECONDS} seconds without progress")
        before = activity


def _activity(parent: psutil.Process) -> float:
    """Returns the CPU time and I/O of a process and its children, in multiples of the IDLE_* limits."""
    total = 0.0
    for process in (parent, *parent.children(recursive=True)):
        with suppress(psutil.Error, AttributeError):  # macOS has no I/O counters
            cpu = process.cpu_times()
            total += (cpu.user + cpu.system) / IDLE_CPU_SECONDS
            io = process.io_counters()
            total += (io.read_chars + io.write_chars) / IDLE_BYTES
    return total
