"""Scores the videos of other methods on the test clips of a dataset, exactly as the stage `evaluate` does."""

import json
import re
import unicodedata
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from math import ceil
from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.commands.score.colour_matrix import with_fitting_matrix
from pipeline.commands.score.frame_pairing import Pair, Pairing
from pipeline.commands.score.pairing_check import COMMON_FRAMES, Paired, PairingOptions, checked_pairing, usual_copies
from pipeline.commands.score.scored_files import ScoredVideo, find_scored_videos, match_names
from pipeline.context import ForClips, one_by_one
from pipeline.errors import InputError, format_names, with_unit
from pipeline.evaluation import segmenters
from pipeline.evaluation.map_scores import true_labels
from pipeline.evaluation.real_clips import ReadFrame, RealClip, TrueLabels, Videos, real_clips
from pipeline.evaluation.report.comparison import ComparedMethod, scoring_settings
from pipeline.evaluation.scoring import require_weights, score
from pipeline.evaluation.streamed_clips import frame_reader
from pipeline.io import manifest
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


OpenedFolders = dict[str, tuple[ComparedMethod, dict[str, PairedClip]]]
"""The method in each folder, and its video of each clip, by its label."""


@dataclass(frozen=True, kw_only=True)
class CroppedClip(RealClip):
    crop: Callable[[Picture], Picture]

    def rgb(self, t: int) -> Picture:
        return self.crop(super().rgb(t))


@dataclass(frozen=True)
class ScoredDataset:
    """The dataset whose test clips are scored, and the settings of the scores."""

    folder: Path
    """data/NAME in a project."""
    p: params.Evaluate
    segmentation_model: Path
    """The folder of the model for the mIoU. It may be empty."""
    scored_with: dict[str, Any]
    """The result of `scoring_settings`."""

    @classmethod
    def of(cls, folder: Path, entry: params.Entry | None, segmenter: str | None) -> ScoredDataset:
        """A fetched dataset has no `entry`. `segmenter` replaces `evaluate.segmenter`."""
        p = entry.evaluate if entry else params.Evaluate()
        if name := segmenter or p.segmenter:
            if not manifest.read(folder / "segmentation"):
                raise InputError(f"--segmenter {name}: leave it out, because {folder.name} has no labels")
            model = segmenters.find(segmenters.with_commit(name))
        else:
            model = paths.stage(entry.segmentation.weights_from, "segmentation_model") if entry else folder
        scored_with = scoring_settings(entry) if entry else {}
        return cls(folder.absolute(), p.model_copy(update={"segmenter": name}), model.absolute(), scored_with)

    def stage(self, name: str) -> Path | None:
        """Returns the output of a stage, or None if the dataset does not use it."""
        return self.folder / name if manifest.read(self.folder / name) else None

    def labels(self, clips: list[RealClip]) -> TrueLabels | None:
        return true_labels(self.stage("segmentation"), self.segmentation_model, clips, self.p.segmenter)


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


def open_folders(
    folders: Mapping[str, Path], chosen: Mapping[str, PairingOptions], clips: list[RealClip], *, skips_copies: bool
) -> tuple[OpenedFolders, list[RealClip]]:
    """Opens the folder of each method. Also returns the clips, with only the frames that all methods have."""
    opened = {label: open_folder(label, path, clips, chosen[label]) for label, path in folders.items()}
    complete = [clip for clip in clips if all(clip.name in videos for _, videos in opened.values())]
    if not complete:
        raise InputError(f"{' and '.join(folders)} have no test clip in common: generate the same clips with all")
    copied = max((method.copies.stop for method, _ in opened.values() if method.copies), default=0)
    if skips_copies and copied > clips[0].given:
        notice(f"a method begins with copies of real frames, so all skip {with_unit(copied, 'frame')} of each clip")
        complete = skip_frames(complete, copied)
    return opened, [covered_part(clip, [videos[clip.name] for _, videos in opened.values()]) for clip in complete]


def score_methods(
    models: Mapping[str, ComparedMethod],
    opened: OpenedFolders,
    clips: list[RealClip],
    dataset: ScoredDataset,
    device: str,
    *,
    baselines: Videos | None = None,
    for_clips: ForClips = one_by_one,
) -> dict[str, ComparedMethod]:
    """Scores models and folders, if possible in one pass, so that the features of the real frames are computed once.

    Optical flow and labels do not fit a method that shows only a part of the real frames.
    """
    require_weights(dataset.p)

    def with_scores(
        methods: Mapping[str, ComparedMethod], own: list[RealClip], labels: TrueLabels | None, others: Videos | None
    ) -> dict[str, ComparedMethod]:
        keys = {label: str(number) for number, label in enumerate(methods)}  # a label could be REAL
        videos = partial(_videos, {keys[label]: one.open_video for label, one in methods.items()}, others)
        scores = score(videos, own, dataset.p, device, labels=labels, for_clips=for_clips)
        scored = partial(replace, scored_with=dataset.scored_with)
        return {
            label: scored(one, key=keys[label], scores=scores | {"test": scores["test"] | _about_test(one)})
            for label, one in methods.items()
        }

    whole = {**models, **{label: method for label, (method, _) in opened.items() if not method.is_cropped}}
    results = with_scores(whole, clips, dataset.labels(clips), baselines) if whole else {}
    for label in opened.keys() - whole.keys():
        method, videos = opened[label]
        results |= with_scores({label: method}, [_cropped_like(one, videos[one.name]) for one in clips], None, None)
    return results


def _about_test(method: ComparedMethod) -> dict[str, Any]:
    """Only a model has a record of its training, and so a description of its test."""
    return {name: value for name, value in method.scores.get("test", {}).items() if name in ("footage", "left_out")}


def _videos(
    methods: Mapping[str, Callable[[str], ReadFrame]], baselines: Videos | None, clip: RealClip
) -> Mapping[str, ReadFrame]:
    made = {key: _skip(open_video(clip.name), clip.given) for key, open_video in methods.items()}
    others = {key: video for key, video in baselines(clip).items() if key != "vid2vid"} if baselines else {}
    return made | others | {REAL: clip.rgb}


def _cropped_like(clip: RealClip, video: PairedClip) -> RealClip:
    crop = partial(video.pair.real_region, fit=video.pairing.fit)
    return CroppedClip(clip.name, clip.times, clip.given, clip.folder, optical_flow=None, crop=crop)


def _skip(video: ReadFrame, count: int) -> ReadFrame:
    return lambda t: video(count + t)
