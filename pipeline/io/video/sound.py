"""Takes the sound tracks and the timecode of one video into another.

A track is copied if the new file can hold it, and otherwise converted. A notice names all that is converted or left out.
"""

import io
import os
from collections.abc import Iterator
from fractions import Fraction
from math import inf
from pathlib import Path
from typing import Any

import av
from av.stream import Discard

from pipeline.errors import InputError
from pipeline.progress import notice

IN_BOTH = ("aac", "mp3", "ac3", "eac3", "alac")
PCM = ("pcm_s16le", "pcm_s16be", "pcm_s24le", "pcm_s24be", "pcm_s32le", "pcm_s32be", "pcm_f32le", "pcm_f32be")
COPIED = {"mp4": (*IN_BOTH, "opus", "flac"), "mov": (*IN_BOTH, *PCM)}
AAC_LAYOUTS = {1: "mono", 2: "stereo", 3: "3.0", 4: "4.0", 5: "5.0", 6: "5.1", 8: "7.1"}
"""The standard ones, by number of channels. Players disagree about the order of channels in others."""
FLAC_LAYOUTS = {1: "mono", 2: "stereo", 3: "3.0", 4: "quad", 5: "5.0(side)", 6: "5.1(side)", 7: "6.1", 8: "7.1"}
MIN_RATE_FOR_LFE = 22_050
"""In Hz. At lower sample rates, AAC cuts off even the bass of the LFE channel."""
OPUS_RATE, BITS_PER_CHANNEL = 48_000, 128_000
"""Per second."""
FRAME_SIZE = 1024
"""In samples. Encoders get frames of this size, because some decoders give frames that are too short to have distinct times."""
MOV_LANGUAGES = {"deu": "ger", "fre": "fra", "nld": "dut", "zho": "chi", "ell": "gre", "cze": "ces", "fas": "per", "rum": "ron"}
"""ISO 639-2 has two codes for these languages, and .mov knows only one."""


def notices(path: Path, *, prores: bool) -> list[str]:
    """Returns what writing a video like `path` would say. Raises InputError if damaged sound would stop the writing."""
    with av.open(str(path.absolute())) as source, av.open(os.devnull, "w", format="mov" if prores else "mp4") as nowhere:
        sound = Sound(path, source, start=0, dry_run=True)
        sound.add_to(nowhere, prores=prores)
        sound.write_until(inf)
    return sound.notices


class Sound:
    """All sound tracks of an open container. They are written in step with the frames, so that memory does not grow."""

    def __init__(self, path: Path, source: Any, start: float, *, dry_run: bool = False) -> None:
        """`start`: the time of `source`, in seconds, at which the new video begins. A dry run neither encodes nor prints."""
        self._path, self._source, self._start, self._dry_run = path, source, start, dry_run
        tracks = [track for track in source.streams.audio if _is_known(track)]
        self._packets: Iterator[Any] = (packet for packet in source.demux(tracks) if packet.size) if tracks else iter(())
        self._waiting: Any = None
        self._copies: dict[int, Any] = {}
        self._encoders: dict[int, _Encoder] = {}
        self.notices: list[str] = []

    def add_to(self, container: Any, *, prores: bool) -> None:
        """Call it before the first frame is written."""
        self._container, self._format = container, "mov" if prores else "mp4"
        for part in (self._source, *self._source.streams):
            if "timecode" in part.metadata:  # editors line videos up by it
                container.metadata["timecode"] = part.metadata["timecode"]
        for track in self._source.streams:
            is_timecode = "timecode" in track.metadata
            is_chapters = track.discard == Discard.all  # FFmpeg marks the track with their titles in this way
            if track.type == "audio" and _is_known(track):
                self._describe(self._add_track(track), like=track)
            elif track.type == "audio":
                self._notice(f"{_label(track)} is left out, because its format is unknown")
            elif track.type != "video" and not is_timecode and not is_chapters:
                self._notice(f"{_label(track)} is left out of the .{self._format}")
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
            if isinstance(error, OSError) and not isinstance(error, av.error.PermissionError):  # a full disk, for example
                raise
            raise InputError(f"{self._path}: its sound is damaged ({error.strerror}): convert the video, or remove its sound") from None

    def finish(self) -> None:
        for encoder in self._encoders.values():
            self._container.mux(encoder.flush())

    def _notice(self, sentence: str) -> None:
        self.notices.append(f"{self._path}: {sentence}")
        if not self._dry_run:
            notice(self.notices[-1])

    def _add_track(self, track: Any) -> Any:
        if _can_copy(track, self._format):
            self._copies[track.index] = self._container.add_stream_from_template(track, opaque=True)
            return self._copies[track.index]
        encoder = self._encoders[track.index] = _Encoder(track, self._container, self._format)
        self._notice(f"{_label(track)} {encoder.description}")
        return encoder.stream

    def _describe(self, new: Any, like: Any) -> None:
        """Copies the default flag, the names and the language."""
        new.disposition = like.disposition.value
        title = _title(like)
        new.metadata["handler_name"] = _tags(like).get("handler_name", title)
        new.metadata["title" if title.isascii() else "handler_name"] = title  # FFmpeg garbles other short titles when it reads them
        language = like.metadata.get("language", "und")
        new.metadata["language"] = MOV_LANGUAGES.get(language, language) if self._format == "mov" else language
        if language != "und" and not _holds_language(new.metadata["language"], self._format):
            self._notice(f"the language of {_label(like)} is left out, because .{self._format} has no code for it")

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


class _Encoder:
    """Converts one track. Each channel keeps its place and its content."""

    def __init__(self, track: Any, container: Any, format_name: str) -> None:
        decoder = track.codec_context
        # PyAV frees the table of a custom channel order (7.1 in a .mov has one) whenever `layout` or `channels` is read, or a frame is
        # decoded. That corrupts the heap. So read the layout once, and give the decoder one without a table.
        old = decoder.layout
        decoder.layout = f"{old.nb_channels} channels"
        codec, layout, rate = _choose_codec(old, decoder.rate, format_name)
        self.stream = container.add_stream(codec, rate=rate, layout=layout, bit_rate=BITS_PER_CHANNEL * old.nb_channels)
        self.stream.options = {"mapping_family": "255"} if codec == "libopus" else {}  # 255: independent channels
        if codec == "flac":
            self.stream.format = "s32"  # stored as 24 bits
        self._resampler, self._input = av.AudioResampler(), ("", 0, "")
        self._end: float | None = None  # of what is encoded, in seconds
        channels = "1 channel" if old.nb_channels == 1 else f"{old.nb_channels} channels"
        self.description = f"has {channels} of {decoder.codec.canonical_name} at {decoder.rate} Hz: "
        self.description += f"it is converted to {self.stream.codec.canonical_name} at {rate} Hz for the .{format_name}"
        if old.nb_channels > 2 and old.name != layout:
            self.description += f"; the channels keep their order, but are labelled as {layout}"
        if codec == "aac" and "LFE" in _speakers(old):
            self.description += "; the LFE channel keeps only its bass"

    def encode(self, frame: Any) -> list[Any]:
        if (given := (frame.format.name, frame.rate, frame.layout.name)) == self._input:
            return self._encode_resampled(frame)
        packets = self._encode_resampled(None)  # the format of a broadcast can change at any time
        layout = frame.layout if frame.layout.nb_channels == self.stream.channels else self.stream.layout
        fill_gaps = {"async": "1"} if self._end is None else {"async": "1", "first_pts": str(round(self._end * frame.rate))}
        self._resampler = av.AudioResampler("dbl", layout, self.stream.rate, FRAME_SIZE, options=fill_gaps)
        self._input = given
        return packets + self._encode_resampled(frame)

    def flush(self) -> list[Any]:
        return [*self._encode_resampled(None), *self.stream.encode(None)]

    def _encode_resampled(self, frame: Any) -> list[Any]:
        packets = []
        for old in self._resampler.resample(frame):
            new = av.AudioFrame.from_ndarray(old.to_ndarray(), "dbl", self.stream.layout)  # a resampler would mix channels to relabel them
            new.rate, new.pts, new.time_base = old.rate, old.pts, Fraction(1, old.rate)
            self._end = (old.time or 0) + old.samples / old.rate
            packets += self.stream.encode(new)
        return packets


def _choose_codec(layout: av.AudioLayout, rate: int, format_name: str) -> tuple[str, str, int]:
    """Returns the codec, layout and sample rate. For .mp4, it prefers what browsers play: AAC, then FLAC."""
    count, speakers = layout.nb_channels, _speakers(layout)
    unnamed = f"{count} channels"
    if format_name == "mov":
        return "pcm_s24le", unnamed if "channels" in layout.name else layout.name, rate
    if count in AAC_LAYOUTS and rate in (av.Codec("aac", "w").audio_rates or ()):
        aac_speakers = _speakers(av.AudioLayout(AAC_LAYOUTS[count]))
        if "LFE" in aac_speakers:  # AAC keeps only the bass of this channel, so no other may take its place
            fits = speakers == aac_speakers and rate >= MIN_RATE_FOR_LFE
        else:
            fits = speakers == aac_speakers or not speakers or count <= 2
        if fits:
            return "aac", AAC_LAYOUTS[count], rate
    if count in FLAC_LAYOUTS:
        return "flac", FLAC_LAYOUTS[count], rate
    return "libopus", unnamed, OPUS_RATE


def _speakers(layout: av.AudioLayout) -> list[str]:
    """Side speakers count as back speakers, because formats disagree about which the surround speakers are."""
    names = [channel.name for channel in layout.channels if channel.name != "NONE"]
    return [{"SL": "BL", "SR": "BR"}.get(name, name) for name in names]


def _is_known(track: Any) -> bool:
    return bool(track.codec_context and track.codec_context.rate)


def _can_copy(track: Any, format_name: str) -> bool:
    """Asks the muxer too, because the codec alone does not decide: .mp4 holds MP3 only from 16 kHz, for example."""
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
    return _tags(track).get("title") or _tags(track).get("name", "")  # FFmpeg reads the title of a .mov or .mp4 as "name"


def _label(track: Any) -> str:
    """For example: sound track 2 (Mix, eng)."""
    number = [other.index for other in track.container.streams if other.type == track.type].index(track.index) + 1
    name = _title(track) or _tags(track).get("handler_name", "")
    details = [text for text in (name, track.metadata.get("language")) if text and text != "und" and not text.endswith("Handler")]
    kind = "sound" if track.type == "audio" else track.type
    return f"{kind} track {number} ({', '.join(details)})" if details else f"{kind} track {number}"
