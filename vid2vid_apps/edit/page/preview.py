"""Keeps the preview of the edit page up to date with the files.

One thread notices their changes, asks for the jobs that follow from them, and draws frames.
"""

import json
import time
import traceback
from collections.abc import Hashable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import takewhile
from pathlib import Path
from threading import Event, Lock, Thread

import cv2
import numpy as np

from pipeline import paths
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.io.images.pixels import Picture, fitting_size, resized
from pipeline.io.video.writing import describe_picture_losses
from vid2vid_apps.edit.keyframes.files import NOT_EDITED, find_keyframes, read_keyframe
from vid2vid_apps.edit.keyframes.keyframe import Keyframe
from vid2vid_apps.edit.layers import Drawn
from vid2vid_apps.edit.page.drawing import outline
from vid2vid_apps.edit.page.files import Files, SavedEdit, Versions
from vid2vid_apps.edit.page.footage import CachedFootage
from vid2vid_apps.edit.page.jobs import PageJob, Priority
from vid2vid_apps.edit.page.layers import Context, ShotLayers
from vid2vid_apps.edit.things.pixels import on_chessboard

JPEG_SIDE = 1280
"""In pixels: the longer side of the JPEG files that the browser gets is at most this."""
JPEG_QUALITY = 88
"""The quality of these files, from 0 to 100."""
WATCH_SECONDS = 0.25
"""Between two looks at the files. A file of another program is read when it has not changed for this long."""
PAUSE_FACTOR = 10
"""Looking at all frames of long footage takes time.
The pause after it is this many times as long, so that the jobs can work."""
MAX_BATCH = 6
"""At most this many successive frames are drawn at once."""
KEYFRAME_REACH = 12
"""A keyframe that may show another frame is compared with this many on each side. Saving compares it with all."""


class EditPreview:
    """Has the layers of each shot, and a picture of each frame that has been drawn."""

    def __init__(self, files: Files, footage: CachedFootage, context: Context) -> None:
        self.files, self.footage, self.context, self.jobs = files, footage, context, context.jobs
        self.playhead = 0
        """Frames near it are drawn first."""
        self.saved: SavedEdit = files.read()
        self.shots: list[ShotLayers] = []
        self.keyframe_files: dict[int, Path] = {}
        """The edited keyframes, by their frame."""
        self.problems: list[str] = []
        self.notices: list[str] = []
        self.revision = 0
        """Rises each time that the files are read."""
        self.stamps = [0] * len(footage.recording)
        """A number for the picture of each frame; 0 = as it was filmed."""
        self.outdated: list[int] = []
        self.unfinished: list[int] = []
        """The frames that must be drawn again, and those whose pictures do not have all layers yet."""
        self._drawn: list[Hashable] = [None] * len(footage.recording)
        self._outlines: dict[int, str] = {}
        self.versions: Versions = {}
        self._compared_until = 0.0
        """Until this time, the list of outdated frames is used again."""
        self._training = ""
        self._losses = [*describe_picture_losses(footage.recording, is_prores=False)]
        self._problem = ""
        self._jobs_seen = -1
        """How many jobs had ended when the layers were last built."""
        self._last_stamp = 0
        self._lock, self._stopped, self._changed = Lock(), Event(), Event()
        self._thread = Thread(target=self._watch_and_draw, daemon=True)

    def start(self) -> None:
        self.after_run()
        self._thread.start()

    def stop(self) -> None:
        self._stopped.set()
        self._thread.join()
        self.jobs.stop()

    def refresh(self) -> None:
        """Reads the files. If one is wrong, the page shows the problem, and the layers that it had before."""
        with self.files.lock, self._lock:
            self.versions = self.files.versions()
            try:
                self.saved, self._problem = self.files.read(), ""
            except (InputError, OSError) as error:
                self._problem = str(error)
            self.jobs.forget_failed()
            self._rebuild_layers()
            self.revision += 1
        self._changed.set()

    def after_run(self) -> None:
        """Refreshes the preview after a run of the pipeline.

        The look is only drawn again if there is a new network, or if one was missing.
        """
        training = self._training_hash()
        if training != self._training or any(layers.is_trained is False for layers in self.shots):
            self.context = replace(self.context, trainings=self.context.trainings + 1)
        self._training = training
        self.refresh()

    def is_preparing(self, least: Priority) -> bool:
        """Returns whether jobs with at least this priority are running or due.

        The pipeline finds their results in the store.
        """
        with self._lock:
            if self._jobs_seen != self.jobs.finished:
                self._rebuild_layers()
            return (
                any(job.is_running and job.priority <= least for job in self.jobs)
                or self._jobs_seen != self.jobs.finished
            )

    def layers_at(self, t: int) -> ShotLayers:
        return next(layers for layers in self.shots if t in layers.shot.frames)

    def picture(self, t: int) -> tuple[bytes, str]:
        """Returns a frame of the result as JPEG, and the outlines of its things as JSON."""
        return (self._file(t).read_bytes(), self._outlines[t]) if self.stamps[t] else (self.original(t), "{}")

    def original(self, t: int) -> bytes:
        return _encode_jpeg(self.footage.frame(t))

    def _training_hash(self) -> str:
        """Returns the hash of the last finished training. Its manifest is gone while the stage runs."""
        with suppress(InputError, OSError, KeyError):
            return manifest.keys(paths.stage(self.files.dataset, "train"))[manifest.WHOLE]
        return self._training

    def _rebuild_layers(self) -> None:
        """Asks for the jobs that the files need, cancels the others, and builds the layers of each shot."""
        self._jobs_seen, source = self.jobs.finished, self.saved.source
        cuts = self.jobs.want(
            ("cuts", source.scene_threshold), "Finding cuts", Priority.READING, partial(self.footage.shots, source)
        )
        keyframes, files = dict[int, PageJob](), dict[int, Path]()
        for file, version in self.saved.keyframes.items():
            job = self.jobs.want(
                (file, version), f"Reading {file.name}", Priority.PAINT, partial(self._read_keyframe, file)
            )
            for t in job.result or ():
                if t in keyframes:
                    self._problem = (
                        f"two files in {file.parent} are edits of frame {self.footage.recording.numbers[t]}: remove one"
                    )
                keyframes[t], files[t] = job, file
        earlier = {layers.shot.frames: layers for layers in self.shots}
        shots = cuts.result if cuts.is_done else [self.footage.as_single_shot()]
        self.shots = [
            ShotLayers(shot, self.saved, dict(sorted(keyframes.items())), self.context, earlier.get(shot.frames))
            for shot in shots
        ]
        self.jobs.cancel_others()
        self.keyframe_files = files
        self.problems = [problem for problem in (self._problem, *(job.problem for job in self.jobs)) if problem]
        self.notices = [*self._losses, *(line for job in self.jobs for line in job.notices)]
        self._find_outdated()

    def _read_keyframe(self, file: Path, job: PageJob) -> dict[int, Keyframe]:
        """Returns the keyframe by its frame, or nothing if the file has not been edited yet."""
        files, notices = find_keyframes(file.parent, [file.name], self.footage.recording, KEYFRAME_REACH)
        job.notices = [line for line in notices if not line.startswith(NOT_EDITED)]
        return {t: read_keyframe(file, self.footage.recording, t).keyframe for t in files}

    def _find_outdated(self) -> None:
        """Finds the frames that are outdated or unfinished."""
        outdated, unfinished, start = [], [], time.thread_time()
        for layers in self.shots:
            for t in layers.shot.frames:
                version = layers.version(t)
                if version is None:
                    self.stamps[t], self._drawn[t] = 0, None
                if version != self._drawn[t]:
                    outdated.append(t)
                if version != self._drawn[t] or not layers.is_final(t):
                    unfinished.append(t)
        self.outdated, self.unfinished = outdated, unfinished
        self._compared_until = time.monotonic() + PAUSE_FACTOR * (time.thread_time() - start)

    def _watch_and_draw(self) -> None:
        seen, watched = self.versions, 0.0
        while not self._stopped.is_set():
            try:
                if time.monotonic() > watched + WATCH_SECONDS:
                    before, seen, watched = seen, self.files.versions(), time.monotonic()
                    self.footage.require_unchanged([min(self.playhead, len(self.stamps) - 1)])
                    has_settled, has_changed = seen == before, seen != self.versions
                    # a run in a terminal has trained
                    if not self.jobs.is_paused and self._training_hash() != self._training:
                        self.after_run()
                    elif has_settled and has_changed:
                        self.refresh()
                start = time.thread_time()
                if not self._draw_next():
                    self._changed.wait(max(0.03, PAUSE_FACTOR * (time.thread_time() - start)))
                    self._changed.clear()
            except InputError as error:
                self.problems = [str(error)]
                self._stopped.wait(WATCH_SECONDS)
            except Exception as error:  # the page must continue, so that the change can be undone
                traceback.print_exc()
                self.problems = [f"a frame cannot be drawn: {error}"]
                self._stopped.wait(1)

    def _draw_next(self) -> bool:
        """Draws the outdated frame that is nearest to the playhead, and some beyond it.

        Returns False if there is none.
        """
        with self._lock:
            if self._jobs_seen != self.jobs.finished:
                self._rebuild_layers()
            elif not self.outdated or time.monotonic() > self._compared_until:
                # after each batch, this would take quadratic time
                self._find_outdated()
            outdated, shots = {*self.outdated}, self.shots
        if not outdated:
            return False
        nearest = min(outdated, key=lambda t: abs(t - self.playhead))
        layers = next(layers for layers in shots if nearest in layers.shot.frames)
        frames = _next_batch(nearest, self.playhead, outdated.intersection(layers.shot.frames))
        versions = [layers.version(t) for t in frames]  # before the drawing, during which jobs continue
        for t, version, drawn in zip(frames, versions, layers.draw(frames), strict=True):
            self._save_frame(t, drawn)
            self._drawn[t] = version
        with self._lock:
            if shots is self.shots:  # otherwise, the files have changed meanwhile
                self.outdated = [t for t in self.outdated if t not in frames]
        return True

    def _save_frame(self, t: int, drawn: Drawn) -> None:
        size = fitting_size(drawn.rgb.shape[1::-1], JPEG_SIDE)
        rgb = drawn.rgb if drawn.alpha is None else on_chessboard(resized(np.dstack([drawn.rgb, drawn.alpha]), size))
        unfinished = self.context.folder / "next.jpg"
        unfinished.write_bytes(_encode_jpeg(rgb))
        unfinished.replace(self._file(t))
        self._outlines[t] = json.dumps(
            {name: outline(matte) for name, matte in drawn.mattes.items()}, separators=(",", ":")
        )
        self._last_stamp += 1
        self.stamps[t] = self._last_stamp

    def _file(self, t: int) -> Path:
        return self.context.folder / f"{t}.jpg"


def _next_batch(first: int, playhead: int, outdated: set[int]) -> range:
    """Returns successive outdated frames that lead away from the playhead. Batches grow with their distance from it."""
    step = -1 if first < playhead else 1
    length = min(MAX_BATCH, abs(first - playhead) + 1)
    frames = list(takewhile(outdated.__contains__, range(first, first + step * length, step)))
    return range(min(frames), max(frames) + 1)


def _encode_jpeg(rgb: Picture) -> bytes:
    bgr = cv2.cvtColor(resized(rgb, fitting_size(rgb.shape[1::-1], JPEG_SIDE)), cv2.COLOR_RGB2BGR)
    return cv2.imencode(".jpg", bgr, [cv2.IMWRITE_JPEG_QUALITY, JPEG_QUALITY])[1].tobytes()
