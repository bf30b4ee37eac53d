"""Takes the sound and the timecode of one video into another.

Sound is copied if the new file can hold its format, and otherwise encoded again.
"""

from collections.abc import Iterator
from fractions import Fraction
from pathlib import Path
from typing import Any

import av

from pipeline.errors import InputError
from pipeline.progress import notice

IN_BOTH = ("aac", "mp3", "ac3", "eac3", "alac")
IN_MP4, IN_MOV = (*IN_BOTH, "opus", "flac"), (*IN_BOTH, "pcm_s16le", "pcm_s16be", "pcm_s24le", "pcm_s24be", "pcm_s32le", "pcm_f32le")
"""The formats that are copied."""
SAMPLE_RATE, BITS_PER_CHANNEL = 48_000, 128_000
"""Per second, for sound that is encoded again."""


class Sound:
    """All sound tracks of an open container. They are written in step with the frames, so that memory does not grow."""

    def __init__(self, path: Path, source: Any, start: float) -> None:
        """`start`: the time of `source`, in seconds, at which the new video begins."""
        self._path, self._source, self._start = path, source, start
        self._tracks = [track for track in source.streams.audio if track.codec_context]
        if len(self._tracks) < len(source.streams.audio):
            notice(f"{path}: a sound track in an unknown format is left out")
        self._packets: Iterator[Any] = (packet for packet in source.demux(self._tracks) if packet.size) if self._tracks else iter(())
        self._waiting: Any = None

    def add_to(self, container: Any, *, prores: bool) -> None:
        """Call it before the first frame is written."""
        self._container, self._copies, self._encoders = container, {}, {}
        for part in (self._source, *self._source.streams):
            if "timecode" in part.metadata:  # editors line videos up by it
                container.metadata["timecode"] = part.metadata["timecode"]
        for track in self._tracks:
            if track.codec_context.codec.canonical_name in (IN_MOV if prores else IN_MP4):
                new = self._copies[track.index] = container.add_stream_from_template(track, opaque=True)
            else:
                layout = av.AudioLayout(f"{track.codec_context.channels}c")  # the usual one with as many channels
                new = self._encoders[track.index] = container.add_stream("pcm_s24le" if prores else "aac", rate=SAMPLE_RATE, layout=layout)
                new.bit_rate = BITS_PER_CHANNEL * layout.nb_channels
            new.metadata["language"] = track.metadata.get("language", "und")

    def write_until(self, seconds: Fraction | float) -> None:
        try:
            while packet := self._waiting or next(self._packets, None):
                if packet.pts is not None and packet.pts * packet.time_base - self._start >= seconds:
                    self._waiting = packet
                    return
                self._waiting = None
                self._write(packet)
        except (av.InvalidDataError, av.ArgumentError) as error:
            raise InputError(f"{self._path}: its sound is damaged ({error.strerror}): convert the video, or remove its sound") from None

    def finish(self) -> None:
        for encoder in self._encoders.values():
            self._container.mux(encoder.encode(None))

    def _write(self, packet: Any) -> None:
        index = packet.stream.index
        if packet.pts is not None:
            packet.pts = packet.dts = packet.pts - round(self._start / packet.time_base)
        if index in self._copies:
            packet.stream = self._copies[index]
            return self._container.mux(packet)
        for frame in packet.decode():
            self._container.mux(self._encoders[index].encode(frame))
