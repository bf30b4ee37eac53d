"""Scores the videos of other methods on the test clips of a dataset, exactly as the stage `evaluate` does."""

import json
import re
import unicodedata
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from math import ceil
from pathlib import Path

from pipeline import params, paths
from pipeline.commands.score.colour_matrix import with_fitting_matrix
from pipeline.commands.score.frame_pairing import Pair, Pairing
from pipeline.commands.score.pairing_check import COMMON_FRAMES, Paired, PairingOptions, checked_pairing, usual_copies
from pipeline.commands.score.scored_files import ScoredVideo, find_scored_videos, match_names
from pipeline.errors import InputError, format_names
from pipeline.evaluation import evaluate
from pipeline.evaluation.map_scores import true_labels
from pipeline.evaluation.real_clips import ReadFrame, RealClip, Videos, real_clips
from pipeline.evaluation.report.comparison import ComparedMethod, scoring_settings
from pipeline.evaluation.scoring import require_weights, score
from pipeline.evaluation.streamed_clips import frame_reader
from pipeline.io.images.pixels import Picture
from pipeline.params.clips import has_similar_shape
from pipeline.params.metrics import REAL
from pipeline.runtime.progress import notice, track
from pipeline.vision.fitting import SAME_ASPECT


@dataclass(frozen=True)
class PairedClip:
    """The video of a method for one test clip."""

    pair: Pair
    pairing: Pairing
    first: int
    """The frame of `pair.real` at which the test clip begins."""

    @property
    def covered(self) -> range:
        """The frames of the test clip that the method's video covers."""
        real = self.pair.numbers(self.pairing)[0] - self.first
        return range(real[0], real[-1] + 1)

    @property
    def is_cropped(self) -> bool:
        return self.pair.real_size(self.pairing.fit) != self.pair.real.size

    def pairing_from(self, start: int) -> Pairing:
        """Returns the pairing without the fake frames that belong before the frame `start` of the test clip."""
        real, fake = self.pair.numbers(self.pairing)
        return replace(self.pairing, given=int(fake[real >= self.first + start][0]))

    def open_video(self) -> ReadFrame:
        """Opens the video by the frame numbers of the test clip. Beyond its ends, the nearest frame is repeated."""
        read, covered = frame_reader(partial(self.pair.fake_frames, self.pairing)), self.covered
        return lambda t: read(min(max(t - covered.start, 0), len(covered) - 1))


@dataclass(frozen=True, kw_only=True)
class CroppedClip(RealClip):
    crop: Callable[[Picture], Picture]

    def rgb(self, t: int) -> Picture:
        return self.crop(super().rgb(t))


def scored_clips(dataset: str, given: int) -> list[RealClip]:
    """Returns the scored clips of a dataset without their first `given` frames, which include those of its model."""
    folder = partial(paths.stage, dataset)
    clips = real_clips(folder("clips"), folder("optical_flow"), folder("dataset"), folder("synthesize"))
    left_out = json.loads((folder("evaluate") / "metrics.json").read_text())["test"].get("left_out", {})
    return skip_frames([clip for clip in clips if clip.name not in left_out], given)


def skip_frames(clips: list[RealClip], given: int) -> list[RealClip]:
    if short := [clip.name for clip in clips if given >= clip.given + len(clip.times)]:
        raise InputError(f"--given-frames {given} leaves no frame of {format_names(short)}: choose fewer")
    return [replace(clip, times=clip.times[given - clip.given :], given=given) for clip in clips]


def open_folder(
    label: str, folder: Path, clips: list[RealClip], chosen: PairingOptions
) -> tuple[ComparedMethod, dict[str, PairedClip]]:
    """Opens a method that has no scores yet, and checks its videos as `vid2vid score` does.

    Raises InputError if a video is missing, short, of another shape, or fits better when it is paired in another way.
    """
    files = _find_results(label, folder, [clip.name for clip in clips], common=chosen.common_frames)
    clips, subject = [clip for clip in clips if clip.name in files], f"the videos of {label}"
    opened = [
        _pair(label, clip, ScoredVideo.open(files[clip.name]), chosen)
        for clip in track(clips, f"checking {subject}", len(clips))
    ]
    paired, notes = with_fitting_matrix([(one.pair, one.pairing) for one in opened], subject)
    videos = {pair.name: replace(one, pair=pair) for one, (pair, _) in zip(opened, paired, strict=True)}
    copies = _copied_frames(clips, videos)
    notes += _unequal_conditions(label, paired, chosen)
    is_cropped = any(video.is_cropped for video in videos.values())
    method = ComparedMethod(label, lambda clip: videos[clip].open_video(), note=" ".join(notes), is_cropped=is_cropped)
    return replace(method, copies=copies), videos


def _copied_frames(clips: list[RealClip], videos: Mapping[str, PairedClip]) -> range:
    """Returns the frames of a test clip that are copies. In `compare`, --given-frames counts these, not fake frames."""
    starts = {clip.name: covered_part(clip, [videos[clip.name]]).given for clip in clips}
    count = usual_copies([(videos[name].pair, videos[name].pairing_from(start)) for name, start in starts.items()])
    start = max(starts.values())
    return range(start, start + count)


def _unequal_conditions(label: str, paired: Paired, chosen: PairingOptions) -> list[str]:
    """Returns the sentences for the caption, and prints the remedies."""
    pairs, notes = [pair for pair, _ in paired], []
    if lossy := format_names(sorted({pair.fake.lossy_format for pair in pairs} - {""})):
        notice(f"{label}: {lossy} files can be lossy, which affects the scores: prefer PNG images")
        notes.append(f"The videos of {label} are {lossy} files, which can be lossy.")
    elif any(pair.fake.matrix is not None for pair in pairs):
        notice(f"{label}: the conversion to YUV affects the scores: prefer PNG images")
        notes.append(f"The videos of {label} are stored as YUV, which rounds their colours.")
    if chosen.offset:
        frames, direction = f"{abs(chosen.offset):g}-frame", "delay" if chosen.offset < 0 else "lead"
        notes.append(f"A {frames} {direction} in the videos of {label} is corrected.")
    regions = {(pair.fake.size, pair.real_size(pairing.fit), pair.real.size) for pair, pairing in paired}
    for fake, region, real in sorted(regions):
        if fake != region:
            notes.append("The videos of {} are scaled from {}x{} to {}x{}.".format(label, *fake, *region))
        if region != real:
            part = "{}x{} of the {}x{} pixels".format(*region, *real)
            notes.append(f"Only {part} are scored for {label}, without flow or labels, so it is not ranked.")
        if not chosen.fit and abs(fake[0] / fake[1] * real[1] / real[0] - 1) > SAME_ASPECT:
            notice(f"{label}: the videos count as squeezed; if they are cropped, add --fit {chosen.prefix}crop")
    return notes


def _find_results(label: str, folder: Path, clips: list[str], *, common: bool = False) -> dict[str, list[Path]]:
    """Returns the files of each clip's video. A clip must not have several, because one may be an input."""
    files = find_scored_videos(folder)
    # A name may have more text, but not less: WALK_000040 is another clip than WALK_000120.
    names = {clip: name for clip, name in match_names(clips, files).items() if _composed(clip) in _composed(name)}
    missing = [clip for clip in clips if clip not in names]
    alternatives = "|".join(re.escape(_composed(clip)) for clip in clips)
    clip_name = re.compile(rf"(?<![^\W_])({alternatives})(?!\d)")  # 11_000000 is not a video of 1_000000
    unused = sorted(name for name in files.keys() - names.values() if clip_name.search(_composed(name)))
    if unused:
        first = clip_name.findall(_composed(unused[0]))[:1]
        rivals = format_names(sorted(name for name in files if clip_name.findall(_composed(name))[:1] == first))
        choose = "name a subfolder or a quoted pattern, such as 'FOLDER/*_out.mp4'"
        raise InputError(f"{label}: {folder} has several videos of a clip: to choose among {rivals}, {choose}")
    if missing and not (common and names):
        advice = f"name each result like its exported test clip, as in {missing[0]}.mp4 or {missing[0]}/"
        advice += f", or {COMMON_FRAMES}" if names else ""
        raise InputError(f"{label}: {folder} has no video of {format_names(missing)}: {advice}")
    return {clip: files[name] for clip, name in names.items()}


def _composed(name: str) -> str:
    return unicodedata.normalize("NFC", name)


def _pair(label: str, clip: RealClip, fake: ScoredVideo, chosen: PairingOptions) -> PairedClip:
    """Pairs the frames. Only exports without `--for` have the frames at the ends of a clip that show nobody."""
    real = ScoredVideo.open([clip.folder / "frames.zip"])
    where = f"{label}: the video of {clip.name}"
    first, length = clip.times.start - clip.given, clip.given + len(clip.times)
    if not (chosen.fit or has_similar_shape(fake.size, real.size)):
        sizes = "{}x{}, but the clip is {}x{}".format(*fake.size, *real.size)
        raise InputError(
            f"{where} is {sizes}: save only the generated image, in the shape of the clip, "
            f"or add --fit {chosen.prefix}crop or --fit {chosen.prefix}squeeze"
        )
    if first and fake.num_frames <= length:
        real, first = replace(real, num_frames=length, pages=tuple(range(first, first + length))), 0
    pair = Pair(clip.name, real, fake)
    pairing = checked_pairing(pair, replace(chosen, given=None), Pairing("number", fit="squeeze"))
    needed = real.num_frames if first else length
    numbers = pair.numbers(pairing)[0]
    lengths = f"{where} has {fake.num_frames} frames, but the clip has {needed}"
    if numbers[-1] - numbers[0] >= len(numbers):
        raise InputError(f"{lengths}: generate all of them")
    if not chosen.common_frames and (numbers < needed).sum() < needed - ceil(abs(pairing.offset)):
        raise InputError(f"{lengths}: generate all of them, or {COMMON_FRAMES}")
    if not (chosen.common_frames or chosen.by) and fake.num_frames > real.num_frames + ceil(abs(pairing.offset)):
        raise InputError(f"{lengths}: give its frame rate with --pair-by {chosen.prefix}RULE, or {COMMON_FRAMES}")
    return PairedClip(pair, pairing, first)


def covered_part(clip: RealClip, videos: Sequence[PairedClip]) -> RealClip:
    """Returns the clip with only the frames that all videos have."""
    first = clip.times.start - clip.given
    start = max([clip.given, *(video.covered.start for video in videos)])
    stop = min([clip.times.stop - first, *(video.covered.stop for video in videos)])
    if start >= stop:
        raise InputError(f"no frame of {clip.name} is left that all methods have: check --offset and their lengths")
    return replace(clip, times=range(first + start, first + stop), given=start)


def with_scores(
    methods: Sequence[ComparedMethod],
    clips: list[RealClip],
    *,
    dataset: str,
    entry: params.Entry,
    device: str,
    baselines: bool = False,
    cropped: Mapping[str, PairedClip] | None = None,
) -> list[ComparedMethod]:
    """Scores all methods in one pass, so that the features of the real frames are computed once.

    `cropped`: the videos of a method that shows only a part of the real frames. Optical flow and labels do not fit it.
    """
    require_weights(entry.evaluate)
    folder = partial(paths.stage, dataset)
    segmentation = folder("segmentation") if entry.segmentation.backend else None
    labels = None if cropped else true_labels(segmentation, folder("segmentation_model"), clips[0].name)
    by_key = {str(number): method for number, method in enumerate(methods)}  # a label could be REAL
    of_report: Videos | None = None
    if baselines:
        of_report = evaluate.open_videos(folder("clips"), segmentation, folder("dataset"), folder("synthesize"))
    if cropped:
        clips = [_cropped_like(clip, cropped[clip.name]) for clip in clips]

    def videos(clip: RealClip) -> Mapping[str, ReadFrame]:
        made = {key: _skip(method.open_video(clip.name), clip.given) for key, method in by_key.items()}
        others = {key: video for key, video in of_report(clip).items() if key != "vid2vid"} if of_report else {}
        return made | others | {REAL: clip.rgb}

    scores = score(videos, clips, entry.evaluate, device, labels=labels)
    return [replace(one, scores=scores, key=key, scored_with=scoring_settings(entry)) for key, one in by_key.items()]


def _cropped_like(clip: RealClip, video: PairedClip) -> RealClip:
    crop = partial(video.pair.real_region, fit=video.pairing.fit)
    return CroppedClip(clip.name, clip.times, clip.given, clip.folder, optical_flow=None, crop=crop)


def _skip(video: ReadFrame, count: int) -> ReadFrame:
    return lambda t: video(count + t)
