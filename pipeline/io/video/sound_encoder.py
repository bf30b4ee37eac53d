"""Converts a sound track to a format that an .mp4 or .mov file can hold."""

from fractions import Fraction
from typing import Any

import av

AAC_LAYOUTS = {1: "mono", 2: "stereo", 3: "3.0", 4: "4.0", 5: "5.0", 6: "5.1", 8: "7.1"}
"""The standard ones, by number of channels. Players disagree about the order of channels in others."""
FLAC_LAYOUTS = {1: "mono", 2: "stereo", 3: "3.0", 4: "quad", 5: "5.0(side)", 6: "5.1(side)", 7: "6.1", 8: "7.1"}
MIN_RATE_FOR_LFE = 22_050
"""In Hz. At lower sample rates, AAC cuts off even the bass of the LFE channel."""
OPUS_RATE = 48_000
"""The sample rate of sound that is encoded with Opus, in samples per second."""
BITS_PER_CHANNEL = 128_000
"""The bit rate of each channel, in bits per second."""
FRAME_SIZE = 1024
"""In samples.
Encoders get frames of this size, because some decoders give frames that are too short to have distinct times."""
OPTIONS = {
    "aac": {"aac_coder": "fast"},  # at high bit rates, the other coders can loop forever on a tone after silence
    "libopus": {"mapping_family": "255"},  # independent channels
}


class SoundEncoder:
    """Converts one track. Each channel keeps its place and its content."""

    def __init__(self, track: Any, container: Any, format_name: str) -> None:
        decoder = track.codec_context
        # PyAV frees the table of a custom channel order (7.1 in a .mov has one) whenever `layout` or `channels` is
        # read, or a frame is decoded. That corrupts the heap. So read the layout once, and give the decoder one without
        # a table.
        old = decoder.layout
        decoder.layout = f"{old.nb_channels} channels"
        codec, layout, rate = _choose_codec(old, decoder.rate, format_name)
        self.stream = container.add_stream(codec, rate=rate, layout=layout, bit_rate=BITS_PER_CHANNEL * old.nb_channels)
        self._encoder = self.stream.codec_context
        self._encoder.options = dict(OPTIONS.get(codec, {}))
        if codec == "flac":
            self._encoder.format = "s32"  # stored as 24 bits
        self._resampler = av.AudioResampler()
        self._input = ("", 0, "")  # the format, rate and layout that the resampler takes
        self._end: float | None = None  # of what is encoded, in seconds
        channels = "1 channel" if old.nb_channels == 1 else f"{old.nb_channels} channels"
        self.description = f"has {channels} of {decoder.codec.canonical_name} at {decoder.rate} Hz: "
        self.description += (
            f"it is converted to {self._encoder.codec.canonical_name} at {rate} Hz for the .{format_name}"
        )
        if old.nb_channels > 2 and old.name != layout:
            self.description += f"; the channels keep their order, but are labelled as {layout}"
        if codec == "aac" and "LFE" in _speakers(old):
            self.description += "; the LFE channel keeps only its bass"

    def encode(self, frame: Any) -> list[Any]:
        if (given := (frame.format.name, frame.rate, frame.layout.name)) == self._input:
            return self._encode_resampled(frame)
        packets = self._encode_resampled(None)  # the format of a broadcast can change at any time
        layout = frame.layout if frame.layout.nb_channels == self._encoder.channels else self._encoder.layout
        fill_gaps = {"async": "1"}
        if self._end is not None:
            fill_gaps["first_pts"] = str(round(self._end * frame.rate))
        self._resampler = av.AudioResampler("dbl", layout, self._encoder.rate, FRAME_SIZE, options=fill_gaps)
        self._input = given
        return packets + self._encode_resampled(frame)

    def flush(self) -> list[Any]:
        return [*self._encode_resampled(None), *self.stream.encode(None)]

    def _encode_resampled(self, frame: Any) -> list[Any]:
        packets = []
        for old in self._resampler.resample(frame):
            # a resampler would mix channels to relabel them
            new = av.AudioFrame.from_ndarray(old.to_ndarray(), "dbl", self._encoder.layout)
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
    """Returns the names of the channels.

    Side speakers count as back speakers, because formats disagree about which the surround speakers are.
    """
    names = [channel.name for channel in layout.channels if channel.name != "NONE"]
    return [{"SL": "BL", "SR": "BR"}.get(name, name) for name in names]
