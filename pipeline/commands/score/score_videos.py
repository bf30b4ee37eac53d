"""`vid2vid score`: compare videos with the real ones, without running any stage."""

import json
import shlex
import sys
from collections import Counter
from collections.abc import Callable
from dataclasses import asdict, replace
from fractions import Fraction
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import numpy as np

from pipeline import params
from pipeline.commands.score import scored_files
from pipeline.commands.score.colour_matrix import with_fitting_matrix
from pipeline.commands.score.frame_pairing import Fit, Pair, Pairing, frames_at
from pipeline.commands.score.pairing_check import (
    COMMON_FRAMES,
    Paired,
    PairingOptions,
    checked_pairing,
    count_missing,
    describe_pairing,
    usual_copies,
)
from pipeline.commands.score.scored_files import ScoredVideo
from pipeline.commands.synthesize.command import prepare_torch
from pipeline.context import StageContext
from pipeline.errors import InputError, did_you_mean, format_names, with_unit
from pipeline.evaluation.real_clips import RealClip
from pipeline.evaluation.report import page
from pipeline.evaluation.report.players import PlayerVideo, write_videos
from pipeline.evaluation.report.score_table import as_lines, score_rows
from pipeline.evaluation.scoring import require_weights, score, score_sets
from pipeline.evaluation.streamed_clips import StreamedClip, frame_reader
from pipeline.io import arrays, outputs
from pipeline.params.file import load_or_released
from pipeline.params.metrics import BY_KEY, FAKE, METHOD_LABELS, METRICS, OPTIONAL, REAL
from pipeline.preprocessing import optical_flow
from pipeline.preprocessing.clips.sources import short_name
from pipeline.runtime.progress import notice, track

IMAGES_PER_SECOND = Fraction(15)
"""The page plays folders of images at this rate."""
FOR_ONLY = [
    *OPTIONAL,
    "video_fid",
    *(metric.key for metric in METRICS if metric.when == "always" and metric.key != "frechet_distance"),
]
"""The scores that --only may name. Only places have the Fréchet distance of single clips."""
MANY_VIDEOS = 20
"""With more, opening them shows its progress."""

Files = dict[str, list[Path]]
"""The files of each video, by its name."""


@outputs.clean_up_on_signals()
def run(
    *,
    real: Path,
    fake: Path,
    out: Path | None,
    fid: bool = False,
    metrics: str = "",
    only: str = "",
    unpaired: bool = False,
    pair_by: str | None = None,
    offset: float | None = None,
    fit: Fit | None = None,
    given_frames: int | None = None,
    common_frames: bool = False,
) -> None:
    """Prints the scores. Also writes them into the new folder `out`, with a page unless `only` names scores."""
    all_params = load_or_released()
    chosen = PairingOptions(pair_by, offset, fit, given_frames, common_frames=common_frames)
    named, p = _named_scores(all_params.default_section(params.Evaluate), metrics, only, fid=fid)
    require_weights(p)
    if out:
        outputs.require_new_folder("--out", out)
    reals, fakes = scored_files.find_scored_videos(real), scored_files.find_scored_videos(fake)
    if only and all(BY_KEY[key].of_sets for key in named):  # numbered samples may have some partners by chance
        most = max(len(reals), len(fakes))
        unpaired |= most > 1 and len(scored_files.match_names(reals, fakes)) < most
    partners = {} if unpaired else _find_partners(real, fake, reals, fakes, common=common_frames)
    device = prepare_torch(all_params.machine, None)
    with TemporaryDirectory() as temporary:
        folder = Path(temporary)
        clips: list[RealClip] = []
        if not partners:
            _require_set_scores(named, real, fake, is_asked=unpaired)
            scores = score_sets(
                {FAKE: _open_set(fakes, given_frames or 0), REAL: _open_set(reals, given_frames or 0)}, named, p, device
            )
        else:
            paired = _pair_videos({name: (reals[name], fakes[other]) for name, other in partners.items()}, chosen)
            if only and "warping_error" not in named:  # it needs stored optical flow
                scores = _score_streamed(paired, named, p, device)
            else:
                motion = all_params.default_section(params.OpticalFlow)
                motion = motion.model_copy(update={"strides": [p.stride], "coarse_strides": []})
                for pair, pairing in track(paired, "optical flow", len(paired)):
                    clips.append(_store_pair(pair, pairing, folder, motion, device))
                videos = partial(_stored_videos, folder / FAKE)
                scores = score(videos, clips, p, device, with_fid=fid, only=named if only else ())
            scores["test"]["given_frames"] = sum(pairing.given for _, pairing in paired)
            scores["test"] |= {"common_frames": True} if common_frames else {}
            scores["pairing"] = _summarize_pairings(paired)
        if out:
            with outputs.writing_folder(out) as new:
                new.mkdir()
                (new / "metrics.json").write_text(json.dumps(scores, indent=1) + "\n")
                if clips and not only:
                    _write_page(
                        new, clips, folder / FAKE, scores, all_params.default_section(params.Report), real, fake
                    )
    if not sys.stdout.isatty():  # for programs
        print(json.dumps({key: values for key, values in scores.items() if key != "clips"}, indent=1))
    lines = as_lines([METHOD_LABELS[FAKE], METHOD_LABELS[REAL]], score_rows([scores[FAKE], scores[REAL]]))
    print(*lines, sep="\n", file=sys.stdout if sys.stdout.isatty() else sys.stderr)


def _named_scores(p: params.Evaluate, metrics: str, only: str, *, fid: bool) -> tuple[list[str], params.Evaluate]:
    """Returns the keys of the scores that options and settings name, and the settings for them."""
    asked = params.checked_metrics([*([] if only else p.metrics), *metrics.replace(",", " ").split()])
    named = list(dict.fromkeys([*_checked_only(only), *asked, *(["video_fid"] if fid else [])]))
    return named, p.model_copy(update={"metrics": [key for key in named if key in OPTIONAL]})


def _checked_only(text: str) -> list[str]:
    names = text.replace(",", " ").split()
    if unknown := [name for name in names if name not in FOR_ONLY]:
        raise InputError(f"--only {unknown[0]}: choose from {', '.join(FOR_ONLY)}{did_you_mean(unknown[0], FOR_ONLY)}")
    return names


def _find_partners(real: Path, fake: Path, reals: Files, fakes: Files, *, common: bool) -> dict[str, str]:
    """Returns the name of the fake video of each real one that has a partner."""
    if len(reals) == len(fakes) == 1:
        return dict(zip(reals, fakes, strict=True))
    if not all(path.is_dir() or scored_files.is_pattern(path) for path in (real, fake)):
        raise InputError(f"{real} and {fake} must be two videos or two folders")
    partners = scored_files.match_names(reals, fakes)
    if renamed := [f"{name} with {other}" for name, other in partners.items() if name != other]:
        notice(f"the names differ by a prefix or suffix, so these are compared: {format_names(renamed, most=3)}")
    if partners and not common and (missing := sorted(reals.keys() - partners)):
        raise InputError(f"{fake} has no video of {format_names(missing)}: generate all, or {COMMON_FRAMES}")
    alone = sorted((reals.keys() - partners) | (fakes.keys() - set(partners.values())))
    if partners and alone:
        notice(f"only one folder has {format_names(alone)}: {len(alone)} videos are not compared; see also --unpaired")
    return partners


def _require_set_scores(named: list[str], real: Path, fake: Path, *, is_asked: bool) -> None:
    """Raises InputError unless some scores are named, and none needs partners."""
    cause = (
        "the videos are taken without partners" if is_asked else f"{real} and {fake} have no videos with the same name"
    )
    if others := [key for key in named if not BY_KEY[key].of_sets]:
        raise InputError(f"{cause}, but {others[0]} compares each video with its own: leave it out, or name both alike")
    if not named:
        raise InputError(f"{cause}: name them alike, or compare the two sets with --only fvd or --fid")
    notice(f"{cause}, so they are compared as two sets. All other scores need partners")


def _open_set(files: Files, given: int) -> list[RealClip]:
    clips: list[RealClip] = []
    for name in track(files, "opening the videos" if len(files) > MANY_VIDEOS else "", len(files)):
        video = ScoredVideo.open(files[name])
        if given >= video.num_frames:
            raise InputError(f"--given-frames {given}: {name} has only {video.num_frames} frames")
        decode = partial(frames_at, video, np.arange(given, video.num_frames))
        clips.append(StreamedClip(name, range(video.num_frames - given), decode=decode, frame_size=video.size))
    return clips


def _pair_videos(files: dict[str, tuple[list[Path], list[Path]]], chosen: PairingOptions) -> Paired:
    """Opens the real and the fake video of each name, and prints how their frames are paired."""
    paired = []
    for name in track(files, "pairing the frames", len(files)):
        pair = Pair(name, *map(ScoredVideo.open, files[name])).sorted_like_real()
        paired.append((pair, checked_pairing(pair, chosen)))
    short = [pair for pair, pairing in paired if count_missing(pair, pairing)]
    if short and not chosen.common_frames:
        names = format_names([f"{one.name} ({one.fake.num_frames} of {one.real.num_frames} frames)" for one in short])
        raise InputError(f"these fake videos are incomplete: {names}: generate all frames, or {COMMON_FRAMES}")
    paired, _ = with_fitting_matrix(paired, "the fake videos")
    if chosen.given is None and (copies := usual_copies(paired)):
        given = 1 + int(max(pair.numbers(pairing)[1][:copies][-1] for pair, pairing in paired))
        notice(f"the fake videos begin with copies of real frames, so each loses {with_unit(given, 'frame')}")
        paired = [(pair, replace(pairing, given=given)) for pair, pairing in paired]
    for record in _summarize_pairings(paired):
        others = f" and {record['videos'] - 1} more" if record["videos"] > 1 else ""
        by = record["by"] if record["by"].isalpha() else f"steps of {record['by']}"
        notice(f"paired by {by}: {record['example']}{others}: {record['frames']}")
    return paired


def _summarize_pairings(paired: Paired) -> list[dict[str, Any]]:
    """Returns an entry for each pairing, with the number of its videos, and the frames of the first of them."""
    counts = Counter(pairing for _, pairing in paired)
    first = {pairing: pair for pair, pairing in reversed(paired)}
    return [
        asdict(pairing)
        | {"videos": count, "example": first[pairing].name, "frames": describe_pairing(first[pairing], pairing)}
        for pairing, count in counts.items()
    ]


def _score_streamed(paired: Paired, only: list[str], p: params.Evaluate, device: str) -> dict[str, Any]:
    clips: list[RealClip] = []
    fakes = {}
    for pair, pairing in paired:
        times = range(len(pair.numbers(pairing)[0]))
        size = pair.real_size(pairing.fit)
        clips.append(StreamedClip(pair.name, times, decode=partial(pair.real_frames, pairing), frame_size=size))
        fakes[pair.name] = partial(pair.fake_frames, pairing)
    return score(lambda clip: {FAKE: frame_reader(fakes[clip.name]), REAL: clip.rgb}, clips, p, device, only=only)


def _stored_videos(fakes: Path, clip: RealClip) -> dict[str, Callable[[int], Any]]:
    return {FAKE: clip.open_synthesized(fakes), REAL: clip.rgb}


def _store_pair(pair: Pair, pairing: Pairing, folder: Path, motion: params.OpticalFlow, device: str) -> RealClip:
    """Saves both videos and the optical flow of the real one, in the format of the stages."""
    name = short_name(pair.name)
    real, fake = folder / REAL / name, folder / FAKE / name
    rate = (pair.real.frames_per_second or IMAGES_PER_SECOND) / Fraction(max(1, pair.step(pairing.by)))
    real.mkdir(parents=True)
    fake.mkdir(parents=True)
    with (
        arrays.writing(real / "frames.zip", {"frames_per_second": str(rate.limit_denominator(1001))}) as real_writer,
        arrays.writing(fake / "frames.zip", {}) as fake_writer,
    ):
        for real_frame, fake_frame in zip(pair.real_frames(pairing), pair.fake_frames(pairing), strict=True):
            real_writer.append("rgb", real_frame)
            fake_writer.append("rgb", fake_frame)
    optical_flow.run_clip(real, motion, StageContext(real, device=device))
    return RealClip(name, range(len(arrays.reading(real / "frames.zip")["rgb"])), 0, real, real)


def _write_page(
    out: Path, clips: list[RealClip], fakes: Path, scores: dict[str, Any], p: params.Report, real: Path, fake: Path
) -> None:
    """Writes index.html and its videos. `fakes`: the folder with the stored fake videos."""

    def players(clip: RealClip) -> dict[str, Any]:
        videos = (
            PlayerVideo(FAKE, METHOD_LABELS[FAKE], clip.open_synthesized(fakes)),
            PlayerVideo(REAL, METHOD_LABELS[REAL], clip.rgb),
        )
        return write_videos(
            out / "media", clip.name, videos, len(clip.times), clip.frames.attributes["frames_per_second"], p.crf
        )

    asked = [key for key in OPTIONAL if key in scores[FAKE]]
    options = ["--metrics", ",".join(asked)] if asked else []
    if given := scores["pairing"][0]["given"]:
        options += ["--given-frames", str(given)]
    options += ["--common-frames"] * scores["test"].get("common_frames", False)
    if len(pairings := scores["pairing"]) == 1:
        pairing = Pairing(pairings[0]["by"], pairings[0]["offset"], pairings[0]["fit"])
        options += [word for option in pairing.options().items() for word in option]
    values = {
        "name": fake.name,
        "real": real.name,
        "clips": [players(clip) for clip in sorted(clips, key=lambda clip: -len(clip.times))[: p.clips]],
        "rows": score_rows([scores[FAKE], scores[REAL]]),
        "methods": {method: METHOD_LABELS[method] for method in (FAKE, REAL)},
        "scores": scores,
        "key": shlex.join(["vid2vid", "score", str(real), str(fake), *options]),
    }
    page.write(out, "pipeline/commands/score/score_videos.html.j2", values)
