"""The report of an edit: the whole result, a slider between before and after, and the frames that need a key most."""

from collections.abc import Iterable
from pathlib import Path
from typing import Any

from PIL import Image

from pipeline.editing import parts
from pipeline.editing.keys import on_other_reading
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture, fitting_size, resized
from pipeline.io.video import Video
from pipeline.io.video.writing import writing_video
from pipeline.prefetch import ahead, behind
from pipeline.progress import track

SHOWN_SIDE = 1280
"""The footage before the edit and the single frames are shrunk to this size. The result keeps its own."""
WORST = 4


def write_media(clips: list[Path], synthesize: Path, root: Path, scores: dict[str, Any], out: Path, crf: int) -> dict[str, Any]:
    """Writes result.mp4 and the folder `media`. Returns the values for edit_report.html.j2. `clips` are the folders of the parts."""
    about, recording, coverage = parts.about(clips[0]), parts.recording_of(clips[0], root), dict(scores["coverage"])
    worst = [] if about["is_pair"] else parts.worst_covered(coverage, about["keys"], WORST)
    media, size, numbers = out / "media", fitting_size(recording.size, SHOWN_SIDE), recording.numbers
    media.mkdir(exist_ok=True)
    made: Iterable[Picture] = (rgb for clip in clips for rgb in arrays.reading(synthesize / clip.name / "frames.zip")["rgb"])
    frames = range(min(coverage), max(coverage) + 1)
    if isinstance(recording, Video) and not recording.accurate:  # the stages have read the footage too dark
        too_dark, recording = recording.read(frames), recording.with_other_reader()
        made = map(on_other_reading, recording.read(frames), too_dark, made)
    filmed = recording.read(frames)
    is_whole_video = isinstance(recording, Video) and len(frames) == len(recording)  # of a pair, only the end is edited
    timing: dict[str, Any] = {"like": recording} if is_whole_video else {"frames_per_second": about["frames_per_second"]}
    with (
        writing_video(out / "result.mp4", **timing, crf=crf) as append_result,
        writing_video(media / "before.mp4", **timing, crf=crf + 4, generated=False) as append_before,
        behind(append_before) as before,
    ):
        for t, rgb, source in zip(track(coverage, "result.mp4", len(coverage)), ahead(made), ahead(filmed), strict=True):
            append_result(rgb)
            before(resized(source, size))
            if t in worst or t == min(coverage):
                _save(media / f"{t}.before.jpg", resized(source, size))
                _save(media / f"{t}.after.jpg", resized(rgb, size))
    first, span = min(coverage), max(1, max(coverage) - min(coverage))
    return {
        "size": recording.size,
        "first": first,
        "ends": [numbers[first], numbers[max(coverage)]],
        "is_pair": about["is_pair"],
        "keys": [{"number": numbers[t], "x": round(100 * (t - first) / span, 2)} for t in about["keys"]],
        "notices": about["notices"],
        "unedited": [
            f"{numbers[f.start]} to {numbers[f[-1]]}" for clip in clips if parts.about(clip)["stays"] for f in [parts.frames_of(clip)]
        ],
        "edited_frames": sum(len(parts.frames_of(clip)) for clip in clips if not parts.about(clip)["stays"]),
        "coverage": " ".join(f"{100 * (t - first) / span:.2f},{100 * (1 - value):.1f}" for t, value in coverage.items()),
        "worst": [{"frame": t, "number": numbers[t], "coverage": coverage[t]} for t in worst],
    }


def _save(path: Path, rgb: Picture) -> None:
    Image.fromarray(rgb).save(path, quality=90)
