"""Takes the sound tracks and the timecode of one video into another.

A track is copied if the new file can hold it, and otherwise converted.
A notice names all that is converted or left out.
"""

import io
import os
from collections.abc import Iterator, Sequence
from fractions import Fraction
from math import inf
from pathlib import Path
from typing import Any

import av
import numpy as np
from av.stream import Discard

from pipeline.errors import InputError
from pipeline.io.video.sound_encoder import SoundEncoder
from pipeline.io.video.timestamps import CLOCK_JUMP
from pipeline.runtime.progress import notice

IN_BOTH = ("aac", "mp3", "ac3", "eac3", "alac")
PCM = ("pcm_s16le", "pcm_s16be", "pcm_s24le", "pcm_s24be", "pcm_s32le", "pcm_s32be", "pcm_f32le", "pcm_f32be")
COPIED = {"mp4": (*IN_BOTH, "opus", "flac"), "mov": (*IN_BOTH, *PCM)}
"""The codecs that each format can hold."""
MOV_LANGUAGES = {
    "deu": "ger",
    "fre": "fra",
    "nld": "dut",
    "zho": "chi",
    "ell": "gre",
    "cze": "ces",
    "fas": "per",
    "rum": "ron",
}
"""ISO 639-2 has two codes for these languages, and .mov knows only one."""


def notices(path: Path, *, prores: bool) -> list[str]:
    """Returns what writing a video like `path` would say. Raises InputError if damaged sound would stop the writing."""
    with (
        av.open(str(path.absolute())) as source,
        av.open(os.devnull, "w", format="mov" if prores else "mp4") as nowhere,
    ):
        sound = Sound(path, source, start=0, dry_run=True)
        sound.add_to(nowhere, prores=prores)
        sound.write_until(inf)
    return sound.notices


class Sound:
    """All sound tracks of an open container. They are written in step with the frames, so that memory does not grow."""

    def __init__(
        self, path: Path, source: Any, start: float, *, clock_shifts: Sequence[float] = (0,), dry_run: bool = False
    ) -> None:
        """Finds the tracks of `source`.

        `start`: the time of `source`, in seconds, at which the new video begins. A dry run neither encodes nor prints.
        `clock_shifts`: those of the video's `Times`.
        """
        self._path, self._source, self._start, self._dry_run = path, source, start, dry_run
        tracks = [track for track in source.streams.audio if _has_known_format(track)]
        packets = source.demux(tracks) if tracks else ()  # without tracks, it would yield the packets of all streams
        self._packets: Iterator[Any] = _on_one_clock((packet for packet in packets if packet.size), clock_shifts)
        self._waiting: Any = None
        self._copies: dict[int, Any] = {}
        self._encoders: dict[int, SoundEncoder] = {}
        self.notices: list[str] = []

    def add_to(self, container: Any, *, prores: bool) -> None:
        """Adds the tracks and the timecode to the new file. Call it before the first frame is written."""
        self._container = container
        self._format = "mov" if prores else "mp4"
        for holder in (self._source, *self._source.streams):
            if "timecode" in holder.metadata:  # editors line videos up by it
                container.metadata["timecode"] = holder.metadata["timecode"]
        for track in self._source.streams:
            is_timecode = "timecode" in track.metadata
            is_chapters = track.discard == Discard.all  # FFmpeg marks the track with their titles in this way
            if track.type == "audio" and _has_known_format(track):
                self._copy_metadata(self._add_track(track), like=track)
            elif track.type == "audio":
                self._notice(f"{_describe_track(track)} is left out, because its format is unknown")
            elif track.type != "video" and not is_timecode and not is_chapters:
                self._notice(f"{_describe_track(track)} is left out of the .{self._format}")
        if chapters := self._source.chapters():
            titles = ", ".join(chapter["metadata"].get("title", "untitled") for chapter in chapters)
            self._notice(f"the chapters ({titles}) are left out of the .{self._format}")

    def write_until(self, seconds: Fraction | float) -> None:
        try:
            while packet := self._waiting or next(self._packets, None):
                if packet.pts is not None and packet.pts * packet.time_base - self._start >= seconds:
                    self._waiting = packet
                    return
                self._waiting = None
                self._write(packet)
        except av.FFmpegError as error:
            # a full disk, for example
            if isinstance(error, OSError) and not isinstance(error, av.error.PermissionError):
                raise
            raise InputError(
                f"{self._path}: its audio is damaged ({error.strerror}): convert the video, or remove its audio"
            ) from None

    def finish(self) -> None:
        for encoder in self._encoders.values():
            self._container.mux(encoder.flush())

    def _notice(self, sentence: str) -> None:
        self.notices.append(f"{self._path}: {sentence}".encode(errors="replace").decode())  # a title may not be UTF-8
        if not self._dry_run:
            notice(self.notices[-1])

    def _add_track(self, track: Any) -> Any:
        if _can_copy(track, self._format):
            self._copies[track.index] = self._container.add_stream_from_template(track, opaque=True)
            return self._copies[track.index]
        encoder = self._encoders[track.index] = SoundEncoder(track, self._container, self._format)
        self._notice(f"{_describe_track(track)} {encoder.description}")
        return encoder.stream

    def _copy_metadata(self, new: Any, like: Any) -> None:
        """Copies the default flag, the names and the language."""
        new.disposition = like.disposition.value
        title = _title(like)
        new.metadata["handler_name"] = _tags(like).get("handler_name", title)
        # FFmpeg garbles other short titles when it reads them
        new.metadata["title" if title.isascii() else "handler_name"] = title
        language = like.metadata.get("language", "und")
        new.metadata["language"] = MOV_LANGUAGES.get(language, language) if self._format == "mov" else language
        if language != "und" and not _holds_language(new.metadata["language"], self._format):
            self._notice(
                f"the language of {_describe_track(like)} is left out, because .{self._format} has no code for it"
            )

    def _write(self, packet: Any) -> None:
        index = packet.stream.index
        if packet.pts is not None:
            packet.pts = packet.dts = packet.pts - round(self._start / packet.time_base)
        if index in self._copies:
            packet.stream = self._copies[index]
            return self._container.mux(packet)
        for frame in packet.decode():
            if not self._dry_run:
                self._container.mux(self._encoders[index].encode(frame))


def _on_one_clock(packets: Iterator[Any], video_shifts: Sequence[float]) -> Iterator[Any]:
    """Shifts the sound of joined recordings as their frames are shifted, and drops packets that overlap at a joint."""
    last: dict[int, tuple[int, int]] = {}  # track -> the new time of its last packet, and its shift
    for packet in packets:
        if packet.pts is not None:
            time, shift = last.get(packet.stream.index, (packet.pts, 0))
            jump = round(CLOCK_JUMP / packet.time_base)
            if abs(packet.pts + shift - time) > jump:
                shifts = np.rint(np.divide(video_shifts, float(packet.time_base))).astype(int)
                shift = int(shifts[np.abs(packet.pts + shifts - time).argmin()])
            if packet.pts + shift < time - jump:  # the frames have no such jump
                shift = time + (packet.duration or 1) - packet.pts
            if shift and packet.pts + shift <= time:
                continue
            packet.pts += shift
            last[packet.stream.index] = packet.pts, shift
        yield packet


def _has_known_format(track: Any) -> bool:
    return bool(track.codec_context and track.codec_context.rate)


def _can_copy(track: Any, format_name: str) -> bool:
    """Returns whether the new file can hold the track as it is.

    Asks the muxer too, because the codec alone does not decide: .mp4 holds MP3 only from 16 kHz, for example.
    """
    if track.codec_context.codec.canonical_name not in COPIED[format_name]:
        return False
    try:
        with av.open(io.BytesIO(), "w", format=format_name) as trial:
            trial.add_stream_from_template(track, opaque=True)
            trial.start_encoding()
    except av.FFmpegError:
        return False
    return True


def _holds_language(language: str, format_name: str) -> bool:
    file = io.BytesIO()
    with av.open(file, "w", format=format_name, options={"movflags": "empty_moov"}) as trial:
        trial.add_stream("alac").metadata["language"] = language
        trial.start_encoding()
    with av.open(io.BytesIO(file.getvalue()), "r") as written:
        return written.streams[0].metadata.get("language") == language


def _tags(track: Any) -> dict[str, str]:
    return {key.lower(): value for key, value in track.metadata.items()}  # Matroska has upper case


def _title(track: Any) -> str:
    # FFmpeg reads the title of a .mov or .mp4 as "name"
    return _tags(track).get("title") or _tags(track).get("name", "")


def _describe_track(track: Any) -> str:
    """Returns the name of a track for notices, such as `audio track 2 (Mix, eng)`."""
    number = [other.index for other in track.container.streams if other.type == track.type].index(track.index) + 1
    name = _title(track) or _tags(track).get("handler_name", "")
    details = [
        text
        for text in (name, track.metadata.get("language"))
        if text and text != "und" and not text.endswith("Handler")
    ]
    label = f"{track.type} track {number}"
    return f"{label} ({', '.join(details)})" if details else label
