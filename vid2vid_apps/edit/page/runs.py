"""Runs the pipeline in another process, as `vid2vid run` does, and follows its progress."""

import os
import re
import subprocess
import sys
import time
from collections.abc import Callable
from subprocess import PIPE, STDOUT
from threading import Lock, Thread

from pipeline.errors import InputError
from pipeline.runtime import progress
from vid2vid_apps.edit.page.jobs import Priority
from vid2vid_apps.edit.page.preview import EditPreview
from vid2vid_apps.edit.things.thing import require_hidden

STAGES = ("clips", "train", "synthesize", "evaluate", "report")
"""Those of an edit that take time."""
ADVICE = (
    "select {name} in the list, and go to frame {number}.\n"
    "• If the outline fits it, press “Confirm the outline”.\n"
    "• If it has no outline, or a part is missing, click each missing part.\n"
    "• If nothing of it is in view, press “It is not in this frame”. "
    "Then go to the last frame without it, and press “Absent until here” in the new range.\n"
    "Repeat this in each frame that stays orange."
)
SPARED = " With “Everything else instead”, also click anything else that is inside the outline."
STAGE_END = re.compile(r"\w+@\S+: \d+ computed, ")
SUMMARY = re.compile(r"\w+@\S+  +\w|\d+ stages? ran, ")
"""The table of stages that follows an error."""
BAR = re.compile(r"(?P<name>[^:]+): (?P<done>\d+)/(?P<total>\d+), (.* left|still running)")


class PipelineRun:
    def __init__(self, preview: EditPreview, last_stage: str, after: Callable[[], None]) -> None:
        """Starts a run up to `last_stage`, train or report. `after` is called when the process has ended."""
        self.last_stage = last_stage
        self.state = "running"
        """running, done, failed or cancelled"""
        self.stage, self.detail, self.progress = "", "Waiting for the preview to finish", 0.0
        self.lines: list[str] = []
        """What it has printed, without progress bars."""
        self.versions = preview.versions
        """The files that it runs with."""
        self._preview, self._after = preview, after
        self._process: subprocess.Popen[str] | None = None
        self._is_cancelled, self._starting = False, Lock()
        self._thread = Thread(target=self._run, daemon=True)
        self._thread.start()

    def cancel(self) -> None:
        with self._starting:
            self._is_cancelled = True
            if self._process:
                self._process.terminate()
        self._thread.join()

    def reason(self) -> list[str]:
        """Returns why the run has failed: what it has printed after the end of its last stage."""
        start = max((n + 1 for n, line in enumerate(self.lines) if STAGE_END.match(line)), default=0)
        return [line for line in self.lines[start:] if not SUMMARY.match(line)]

    def _run(self) -> None:
        status = 1
        try:
            status = self._run_process()
        except InputError as error:
            self.lines.append(str(error))
        except OSError as error:
            self.lines.append(f"the pipeline cannot be started: {error}")
        finally:
            try:
                self._after()
            finally:
                outcome = "failed" if status else "done"
                self.state = "cancelled" if self._is_cancelled else outcome

    def _run_process(self) -> int:
        """Waits for the preview's jobs, runs the pipeline, and returns its exit status."""
        needed = Priority.BACKGROUND if self.last_stage == "report" else Priority.THING
        while not self._is_cancelled and self._preview.is_preparing(needed):
            time.sleep(0.1)
        if self.last_stage == "report":
            things = [thing for layers in self._preview.shots for thing in layers.things]
            spares = any(thing.settings.do == "blur" and thing.settings.invert for thing in things)
            require_hidden(things, ADVICE + SPARED if spares else ADVICE)
        command = [sys.executable, "-m", "pipeline", "run", self._preview.files.dataset, "--stage", self.last_stage]
        variables = os.environ | {progress.LOG_INTERVAL: "0.5", "PYTHONUNBUFFERED": "1"}
        with self._starting:
            if self._is_cancelled:
                return 1
            self.detail = "Starting"
            self._process = subprocess.Popen(
                command, stdout=PIPE, stderr=STDOUT, env=variables, text=True, errors="replace"
            )
        with self._preview.jobs.paused(), self._process:
            for line in self._process.stdout or ():
                self._parse_line(line.strip())
            return self._process.wait()

    def _parse_line(self, line: str) -> None:
        bar = BAR.match(line)
        if not bar:
            if line:
                self.lines.append(line)
        elif "@" in bar["name"]:  # the bar of a stage
            stage = bar["name"].partition("@")[0]
            if stage in STAGES and stage != self.stage:
                self.stage, self.progress = stage, 0.0
        else:
            self.detail = f"{bar['name']}: {bar['done']} of {bar['total']}"
            self.progress = max(self.progress, int(bar["done"]) / max(int(bar["total"]), 1))
