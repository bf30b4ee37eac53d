"""A written video keeps each channel and the description of each sound track, and names what it converts or
leaves out.
"""

from fractions import Fraction
from pathlib import Path
from typing import Any

import av
import numpy as np
import pytest
from av.stream import Disposition

from pipeline.errors import InputError
from pipeline.io.video import Video
from pipeline.io.video.sound import notices
from pipeline.io.video.writing import write_video

SECONDS, ONSET = 0.3, 0.1
"""The length of the sound, and when its tones begin."""


def tones(count: int) -> list[int]:
    """In Hz. The fourth is bass, because that is the place of the LFE channel."""
    return [80 if channel == 3 else 200 + 100 * channel for channel in range(count)]


def add_picture(container: Any) -> None:
    """Call it after all other streams are added."""
    stream = container.add_stream("libx264", rate=10, width=16, height=16)
    for _ in range(3):
        container.mux(stream.encode(av.VideoFrame.from_ndarray(np.zeros((16, 16, 3), np.uint8), format="rgb24")))
    container.mux(stream.encode(None))


def add_tones(container: Any, track: Any) -> None:
    encoder = track.codec_context
    time = np.arange(round(SECONDS * encoder.rate))[:, None] / encoder.rate
    samples = 0.3 * np.sin(2 * np.pi * time * tones(encoder.channels)) * (time > ONSET)
    frame = av.AudioFrame.from_ndarray(samples.reshape(1, -1), format="dbl", layout=encoder.layout)
    frame.rate, frame.pts = encoder.rate, 0
    container.mux([*track.encode(frame), *track.encode(None)])


def original(path: Path, codec: str, layout: str, rate: int) -> Path:
    with av.open(str(path), "w") as container:
        track = container.add_stream(codec, rate=rate, layout=layout)
        add_picture(container)
        add_tones(container, track)
    return path


def heard(path: Path) -> tuple[str, int, list[int], float]:
    """Returns the codec, the sample rate, the tone of each channel, and the time from the first frame to the first
    tone.
    """
    with av.open(str(path)) as container:
        codec = container.streams.audio[0].codec_context.codec.canonical_name
        interleave = av.AudioResampler("dbl")
        frames = [one for frame in container.decode(audio=0) for one in interleave.resample(frame)]
    samples = np.concatenate([frame.to_ndarray().reshape(frame.samples, -1) for frame in frames])
    rate = frames[0].rate
    spectrum = np.abs(np.fft.rfft(samples, rate // 10 * 10, axis=0))
    onset = (frames[0].time or 0) + np.argmax(np.abs(samples[:, 0]) > 0.15) / rate - Video(path).seconds[0]
    return codec, rate, [round(int(peak), -1) for peak in spectrum.argmax(axis=0)], onset


def write_like(source: Path, suffix: str, capsys: pytest.CaptureFixture[str]) -> tuple[Path, str]:
    """Returns the result and its notices, which must be those that were announced."""
    out, video = source.with_name(f"out{suffix}"), Video(source)
    capsys.readouterr()
    announced = notices(source, prores=suffix == ".mov")
    write_video(out, video, like=video)
    assert capsys.readouterr().err.splitlines() == announced
    return out, "\n".join(announced)


@pytest.mark.parametrize(
    ("name", "codec", "layout", "rate", "suffix", "new_codec", "new_rate"),
    [
        ("in.mov", "pcm_s16le", "mono", 44_100, ".mp4", "aac", 44_100),
        ("in.mov", "pcm_s16le", "stereo", 192_000, ".mp4", "flac", 192_000),
        ("in.mov", "pcm_s16le", "2.1", 48_000, ".mp4", "flac", 48_000),
        ("in.mov", "pcm_s16le", "5.1(side)", 48_000, ".mp4", "aac", 48_000),
        ("in.mov", "pcm_s16le", "5.1", 8_000, ".mp4", "flac", 8_000),
        ("in.mov", "pcm_s16le", "hexadecagonal", 48_000, ".mp4", "opus", 48_000),
        ("in.mov", "pcm_s16le", "hexadecagonal", 48_000, ".mov", "pcm_s16le", 48_000),
        ("in.mkv", "pcm_s16le", "3 channels", 48_000, ".mp4", "aac", 48_000),
        ("in.mkv", "pcm_s16le", "6 channels", 48_000, ".mp4", "flac", 48_000),
        ("in.mkv", "pcm_s16le", "11 channels", 16_000, ".mp4", "opus", 48_000),
        ("in.mkv", "pcm_f64le", "11 channels", 96_000, ".mov", "pcm_s24le", 96_000),
        ("in.mkv", "flac", "7.1", 22_050, ".mov", "pcm_s24le", 22_050),
        ("in.mov", "mp3", "mono", 8_000, ".mp4", "aac", 8_000),
        ("in.mov", "mp3", "mono", 44_100, ".mp4", "mp3", 44_100),
    ],
)
def test_each_channel_keeps_its_tone_and_its_time(
    tmp_path, capsys, name, codec, layout, rate, suffix, new_codec, new_rate
):
    source = original(tmp_path / name, codec, layout, rate)
    out, said = write_like(source, suffix, capsys)
    count = av.AudioLayout(layout).nb_channels
    assert heard(out)[:3] == (new_codec, new_rate, tones(count))
    assert heard(out)[3] == pytest.approx(ONSET, abs=0.003)
    if new_codec == codec:
        assert not said
    else:
        assert f"audio track 1 has {count} channel" in said and f"converted to {new_codec} at {new_rate} Hz" in said


def test_a_custom_channel_order_does_not_corrupt_the_heap(tmp_path, capsys):
    source = original(tmp_path / "in.mov", "pcm_s16le", "7.1(wide)", 48_000)
    content = bytearray(source.read_bytes())
    tag = content.rindex(b"chan") + 8
    content[tag : tag + 4] = (128 << 16 | 8).to_bytes(4)  # QuickTime's MPEG_7_1_C: side speakers before back speakers
    source.write_bytes(content)
    out, said = write_like(source, ".mp4", capsys)
    assert heard(out)[:3] == ("aac", 48_000, tones(8))
    assert "keep their order, but are labelled as 7.1" in said


@pytest.mark.parametrize(("suffix", "languages"), [(".mp4", ["deu", "fil", "eng"]), (".mov", ["ger", None, "eng"])])
def test_tracks_keep_their_names_languages_and_default(tmp_path, capsys, suffix, languages):
    with av.open(str(tmp_path / "in.mkv"), "w") as container:
        tracks = [container.add_stream(codec, rate=8_000, layout="mono") for codec in ("aac", "flac", "pcm_s16le")]
        tracks[0].metadata.update(title="Tö", language="deu")
        tracks[1].metadata.update(title="Mix", language="fil")
        tracks[2].metadata.update(handler_name="Boom", language="eng")
        tracks[1].disposition = Disposition.default
        add_picture(container)
        for track in tracks:
            add_tones(container, track)
    out, said = write_like(tmp_path / "in.mkv", suffix, capsys)
    with av.open(str(out)) as container:
        written = container.streams.audio
        assert [track.metadata["handler_name"] for track in written] == ["Tö", "Mix", "Boom"]
        assert written[1].metadata["name"] == "Mix"
        assert [track.metadata.get("language") for track in written] == languages
        assert [bool(track.disposition & Disposition.default) for track in written] == [False, True, False]
    assert ("the language of audio track 2 (Mix, fil) is left out" in said) == (suffix == ".mov")


def test_a_title_that_is_not_utf8_is_named_as_text(tmp_path):
    with av.open(str(source := tmp_path / "in.mkv"), "w") as container:
        track = container.add_stream("pcm_s16le", rate=8_000, layout="mono")
        track.metadata["title"] = b"Caf\xe9".decode(errors="surrogateescape")
        add_picture(container)
        add_tones(container, track)
    assert "audio track 1 (Caf?)" in notices(source, prores=False)[0]
    write_video(tmp_path / "out.mp4", Video(source), like=source)


def test_subtitles_are_named(tmp_path, capsys):
    (tmp_path / "in.srt").write_text("1\n00:00:00,000 --> 00:00:00,200\nHello\n")
    with av.open(str(tmp_path / "in.srt")) as text, av.open(str(tmp_path / "in.mkv"), "w") as container:
        container.add_stream_from_template(text.streams[0]).metadata["language"] = "eng"
        add_picture(container)
    _, said = write_like(tmp_path / "in.mkv", ".mp4", capsys)
    assert said == f"{tmp_path / 'in.mkv'}: subtitle track 1 (eng) is left out of the .mp4"


def test_chapters_are_named_but_not_the_tracks_that_store_them_and_the_timecode(tmp_path, capsys):
    with av.open(str(tmp_path / "in.mov"), "w") as container:
        container.metadata["timecode"] = "01:00:00:00"
        container.set_chapters(
            [{"id": 0, "start": 0, "end": 2, "time_base": Fraction(1, 10), "metadata": {"title": "One"}}]
        )
        track = container.add_stream("aac", rate=8_000, layout="mono")
        add_picture(container)
        add_tones(container, track)
    _, said = write_like(tmp_path / "in.mov", ".mov", capsys)
    assert said == f"{tmp_path / 'in.mov'}: the chapters (One) are left out of the .mov"


def test_damaged_sound_is_found_before_writing_if_it_would_stop_it(tmp_path):
    source = original(tmp_path / "in.mkv", "flac", "mono", 8_000)
    with av.open(str(source)) as container:
        packet = bytes(list(container.demux(audio=0))[-2])
    source.write_bytes(source.read_bytes().replace(packet, packet[:2] + b"\xff" * (len(packet) - 2)))
    assert notices(source, prores=False) == []  # it is copied
    with pytest.raises(InputError, match="audio is damaged"):
        notices(source, prores=True)
    with pytest.raises(InputError, match="audio is damaged"):
        write_video(tmp_path / "out.mov", Video(source), like=source)
