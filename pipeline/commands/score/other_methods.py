"""Scores the videos of other methods on the test clips of a dataset, exactly as the stage `evaluate` does."""

import re
import unicodedata
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from pipeline import params, paths
from pipeline.commands.score.frame_pairing import Pair, Pairing
from pipeline.commands.score.pairing_check import warn_of_copies
from pipeline.commands.score.scored_files import ScoredVideo, find_scored_videos, match_names
from pipeline.errors import InputError, format_names
from pipeline.evaluation.map_scores import true_labels
from pipeline.evaluation.real_clips import ReadFrame, RealClip, real_clips
from pipeline.evaluation.report.comparison import ComparedMethod
from pipeline.evaluation.scoring import require_weights, score
from pipeline.evaluation.streamed_clips import frame_reader
from pipeline.io.video.files import VIDEOS
from pipeline.params.clips import has_similar_shape
from pipeline.params.metrics import REAL
from pipeline.runtime.progress import notice, track


def scored_clips(dataset: str, given: int) -> list[RealClip]:
    """Returns the test clips of a dataset without their first `given` frames, which include those of its model."""
    folder = partial(paths.stage, dataset)
    clips = real_clips(folder("clips"), folder("optical_flow"), folder("dataset"), folder("synthesize"))
    if short := [clip.name for clip in clips if given >= clip.given + len(clip.times)]:
        raise InputError(f"--given-frames {given} leaves no frame of {format_names(short)}: choose fewer")
    return [replace(clip, times=clip.times[given - clip.given :], given=given) for clip in clips]


def open_folder(label: str, folder: Path, clips: list[RealClip], *, checks_copies: bool) -> ComparedMethod:
    """Opens a method that has no scores yet. Raises InputError if a video is missing, short or of another shape."""
    files = _find_results(label, folder, [clip.name for clip in clips])
    paired = {
        clip.name: _pair(label, clip, ScoredVideo.open(files[clip.name]))
        for clip in track(clips, f"opening the videos of {label}", len(clips))
    }
    pairs = [pair for pair, _ in paired.values()]
    if longer := [pair.name for pair in pairs if pair.fake.num_frames > pair.real.num_frames]:
        notice(
            f"warning: {label}: the videos of {format_names(longer, most=3)} are longer than their clips, "
            "so only their first frames are scored: check that they have the frame rate of the clips"
        )
    if any(own[0].suffix.lower() in VIDEOS for own in files.values()):
        notice(f"{label}: if these videos are lossy, that affects their scores: prefer PNG images")
    if checks_copies:
        warn_of_copies([*paired.values()], f"the videos of {label}")

    def open_video(clip: str) -> ReadFrame:
        pair, pairing = paired[clip]
        return frame_reader(partial(pair.fake_frames, replace(pairing, given=pairing.given - clips[0].given)))

    sizes = sorted({"{}x{}".format(*pair.fake.size) for pair in pairs if pair.fake.size != pair.real.size})
    note = "The videos of {} are scaled from {} to {}x{}.".format(label, format_names(sizes), *clips[0].size)
    return ComparedMethod(label, open_video, note=note if sizes else "")


def _find_results(label: str, folder: Path, clips: list[str]) -> dict[str, list[Path]]:
    """Returns the files of each clip's video. Warns if a clip has several videos, because one may be an input."""
    files = find_scored_videos(folder)
    # A name may have more text, but not less: WALK_000040 is another clip than WALK_000120.
    names = {clip: name for clip, name in match_names(clips, files).items() if _composed(clip) in _composed(name)}
    missing = [clip for clip in clips if clip not in names]
    alternatives = "|".join(re.escape(_composed(clip)) for clip in missing or clips)
    clip_name = re.compile(rf"(?<![^\W_])({alternatives})(?!\d)")  # 11_000000 is not a video of 1_000000
    unused = sorted(name for name in files.keys() - names.values() if clip_name.search(_composed(name)))
    choose = "name a subfolder or a quoted pattern, such as 'FOLDER/*_out.mp4'"
    if missing:
        advice = f"name each result like its exported test clip, as in {missing[0]}.mp4 or {missing[0]}/"
        if unused:
            advice = f"to choose among {format_names(unused)}, {choose}"
        raise InputError(f"{label}: {folder} has no video of {format_names(missing)}: {advice}")
    if unused:
        notice(f"warning: {label}: not scored: {format_names(unused)}; if these are the results, {choose}")
    return {clip: files[name] for clip, name in names.items()}


def _composed(name: str) -> str:
    return unicodedata.normalize("NFC", name)


def _pair(label: str, clip: RealClip, fake: ScoredVideo) -> tuple[Pair, Pairing]:
    """Pairs frames by number. Only exports without `--for` have the frames at the ends of a clip that show nobody."""
    real = ScoredVideo.open([clip.folder / "frames.zip"])
    where = f"{label}: the video of {clip.name}"
    start, length = clip.times.start - clip.given, clip.given + len(clip.times)
    is_whole = fake.num_frames >= real.num_frames
    if fake.num_frames < length or (start and not is_whole and fake.num_frames > length):
        needed = length if fake.num_frames < length else real.num_frames
        raise InputError(f"{where} has {fake.num_frames} frames, but the clip has {needed}: generate all of them")
    if not has_similar_shape(fake.size, real.size):
        sizes = "{}x{}, but the clip is {}x{}".format(*fake.size, *real.size)
        raise InputError(f"{where} is {sizes}: save only the generated image, in the shape of the clip")
    offset = 0 if is_whole else start
    return Pair(clip.name, real, fake), Pairing("number", offset, "squeeze", given=clip.times.start - offset)


def with_scores(
    methods: Sequence[ComparedMethod], clips: list[RealClip], *, dataset: str, entry: params.Entry, device: str
) -> list[ComparedMethod]:
    """Scores all methods in one pass, so that the features of the real frames are computed once."""
    require_weights(entry.evaluate)
    segmentation = paths.stage(dataset, "segmentation") if entry.segmentation.backend else None
    labels = true_labels(segmentation, paths.stage(dataset, "segmentation_model"), clips[0].name)
    by_key = {str(number): method for number, method in enumerate(methods)}  # a label could be REAL

    def videos(clip: RealClip) -> Mapping[str, ReadFrame]:
        made = {key: _skip(method.open_video(clip.name), clip.given) for key, method in by_key.items()}
        return made | {REAL: clip.rgb}

    scores = score(videos, clips, entry.evaluate, device, labels=labels)
    return [replace(method, scores=scores, key=key) for key, method in by_key.items()]


def _skip(video: ReadFrame, count: int) -> ReadFrame:
    return lambda t: video(count + t)
