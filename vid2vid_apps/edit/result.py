"""Joins the segments of an edit that the stage `synthesize` has drawn, and writes them as a video like the footage."""

from collections.abc import Callable, Iterator
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Any

from pipeline.io import arrays, manifest
from pipeline.io.images.pixels import encode_png, with_hidden
from pipeline.io.video import Video
from pipeline.io.video.writing import writing_video
from pipeline.runtime.prefetch import read_ahead
from pipeline.runtime.progress import track
from vid2vid_apps.edit.layers import Drawn
from vid2vid_apps.edit.stored_segments import StoredSegment
from vid2vid_apps.edit.things.effects import hidden_by
from vid2vid_apps.edit.things.pixels import on_chessboard
from vid2vid_apps.shared.cut_outs import as_rgba


class EditResult:
    def __init__(self, clips: list[Path], synthesize: Path, root: Path) -> None:
        """Opens the result. `clips` are the folders of the segments, in order, and `root` is that of the raw files."""
        self.segments = [StoredSegment(clip) for clip in clips]
        self.files = [arrays.reading(synthesize / clip.name / "frames.zip") for clip in clips]
        self.frames = range(self.segments[0].frames.start, self.segments[-1].frames.stop)
        self.recording = self.segments[0].recording(root)
        self.has_alpha = "alpha" in self.files[0]

    def __iter__(self) -> Iterator[Drawn]:
        """Yields each frame as the stage has stored it."""
        names = [thing["name"] for thing in self.segments[0].attributes.get("things", [])]
        stored = ((file, n) for file in self.files for n in range(len(file["rgb"])))
        for filmed, (file, n) in zip(read_ahead(self.recording.read(self.frames)), stored, strict=True):
            mattes = {name: file[f"matte_{number}"][n] for number, name in enumerate(names)}
            yield Drawn(filmed, file["rgb"][n], mattes=mattes, alpha=file["alpha"][n] if self.has_alpha else None)

    def timing(self) -> dict[str, Any]:
        """Returns options for `writing_video`.

        Of a pair of videos, only the end is edited, so it cannot have their sound.
        """
        is_whole_video = isinstance(self.recording, Video) and len(self.frames) == len(self.recording)
        if is_whole_video:
            return {"like": self.recording}
        return {"frames_per_second": self.segments[0].attributes["frames_per_second"]}

    def write(self, out: Path, crf: int, on_frame: Callable[[int, Drawn], None]) -> None:
        """Writes result.mp4, result.mov if something is cut out, and the masks.

        `on_frame` gets each frame of result.mp4.
        """
        has_look = bool(manifest.clips(self.segments[0].folder.parent, "train"))
        options = {**self.timing(), "crf": crf, "generated": has_look, "edited": True}
        with (
            writing_video(out / "result.mp4", **options) as append,
            writing_video(out / "result.mov", **{**options, "like": self.recording})
            if self.has_alpha
            else nullcontext() as append_cut_out,
        ):
            for t, frame in zip(
                track(self.frames, "result.mp4", len(self.frames)), read_ahead(self._frames_for_writing()), strict=True
            ):
                if append_cut_out and frame.alpha is not None:
                    rgba = as_rgba(frame.rgb, frame.alpha)
                    append_cut_out(with_hidden(rgba, frame.hidden))
                    frame = replace(frame, rgb=on_chessboard(rgba))
                append(with_hidden(frame.rgb, frame.hidden))
                _save_masks(out / "masks", self.recording.numbers[t], frame)
                on_frame(t, frame)

    def _frames_for_writing(self) -> Iterator[Drawn]:
        """Yields the frames with `hidden` set: the pixels that are blurred, removed or cut away."""
        things = self.segments[0].things()
        for t, frame in zip(self.frames, self, strict=True):
            yield replace(frame, hidden=hidden_by(things, frame.mattes, t))


def _save_masks(folder: Path, number: int, frame: Drawn) -> None:
    for name, matte in frame.mattes.items():
        (folder / name).mkdir(parents=True, exist_ok=True)
        (folder / name / f"frame_{number:04d}.png").write_bytes(encode_png(matte))
