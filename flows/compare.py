"""`vid2vid compare`: opens experiments and the videos of other methods, and writes their comparison."""

import logging
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from math import ceil
from pathlib import Path
from typing import Any

import numpy as np
from dvc.exceptions import DvcException

from flows.experiments import Experiment, open_revision
from pipeline import paths
from pipeline.commands.score import other_methods
from pipeline.commands.score.frame_pairing import FITS
from pipeline.commands.score.pairing_check import PairingOptions
from pipeline.commands.score.scored_files import is_pattern
from pipeline.commands.synthesize.command import prepare_torch
from pipeline.errors import InputError, with_unit
from pipeline.evaluation.real_clips import RealClip
from pipeline.evaluation.report import comparison
from pipeline.evaluation.report.comparison import ComparedMethod
from pipeline.io import arrays, outputs
from pipeline.params.file import load
from pipeline.runtime.progress import notice, track

CHECKED_CLIPS = 50
"""At most this many test clips are read, to see whether all experiments have the same."""
SEGMENTER = "segmentation.weights_from"


@outputs.clean_up_on_signals()
def run(
    names: list[str],
    out: Path | None,
    given_frames: int | None = None,
    *,
    baselines: bool = False,
    common_frames: bool = False,
    pair_by: Sequence[str] = (),
    offset: Sequence[str] = (),
    fit: Sequence[str] = (),
) -> None:
    """Writes the page, and prints the table. Each of `names` is NAME, REVISION, REVISION:NAME or LABEL=FOLDER."""
    logging.getLogger("dvc").setLevel(logging.CRITICAL)
    datasets = load(paths.PARAMS).datasets()
    parsed = dict(_label_and_folder(name, datasets) for name in names)
    if len(names) < 2 or len(parsed) < len(names):
        raise InputError("name two or more different datasets, revisions, experiments or methods to compare, each once")
    if (given_frames or 0) < 0:
        raise InputError(f"--given-frames {given_frames}: give a number of frames, such as 1")
    folders = {label: folder for label, folder in parsed.items() if folder}
    chosen = _pairing_options([*folders], given_frames, {"--pair-by": pair_by, "--offset": offset, "--fit": fit})
    chosen = {label: replace(options, common_frames=common_frames) for label, options in chosen.items()}
    with arrays.temporary_folder() as copies:
        experiments = _open_experiments([label for label in parsed if label not in folders], datasets, copies)
        methods = {experiment.label: experiment.as_method() for experiment in experiments}
        _name_shared_segmenter(experiments)
        clips, are_same = _common_clips(experiments)
        groups = experiments[0].groups() if are_same else {}
        out = out or paths.REPORTS / f"{experiments[0].dataset}.compare"
        with outputs.writing_folder(out, comparison.written_files) as new:
            own = _in_workspace(experiments)
            skip_others = are_same and len({experiment.given_frames for experiment in experiments}) > 1
            if folders or given_frames or (skip_others and own and not own.recorded_entry().application):
                if not are_same:
                    raise InputError(f"{' and '.join(methods)} have different test clips: name only one of them")
                methods |= _score_on_same_frames(experiments, folders, chosen, given_frames, baselines=baselines)
            columns = [methods[label] for label in parsed]
            if baselines:
                columns += methods[(own or experiments[0]).label].baselines()
            scored = set.intersection(*(set(column.clip_frames()) for column in columns))
            lines = comparison.write(columns, new, clips=[clip for clip in clips if clip.name in scored], groups=groups)
    print(*lines, f"\n{out} has {', '.join(comparison.FILES)}.", sep="\n")
    print(f"Open this page in a browser: {(out / 'index.html').absolute().as_uri()}")


def _label_and_folder(name: str, datasets: list[str]) -> tuple[str, Path | None]:
    """Parses LABEL=FOLDER. Anything else has no folder, including an experiment with a name such as lr=0.1."""
    label, equals, text = name.partition("=")
    if "=" in text and not Path(text).expanduser().exists():  # a label such as cfg=7.5
        label, equals, text = name.rpartition("=")
    if name in datasets or not (equals or Path(name).is_dir()) or _is_revision(name.rpartition(":")[0] or name):
        return name, None
    if not (label and text):
        scores_only = " of scores" if Path(name, "metrics.json").is_file() else ""
        problem = "lacks its label or its folder" if equals else f"is a folder{scores_only}"
        raise InputError(f"{name} {problem}: name the generated videos of a method as LABEL=FOLDER")
    folder = Path(text).expanduser()
    if not (folder.exists() or is_pattern(folder)):
        raise InputError(f"{name}: there is no folder {folder}: name the one with the videos of {label}")
    return label, folder


def _pairing_options(
    labels: list[str], given_frames: int | None, options: dict[str, Sequence[str]]
) -> dict[str, PairingOptions]:
    """Returns the options of each folder. `options`: the values of each flag, as LABEL=VALUE."""
    values: dict[str, dict[str, Any]] = {label: dict.fromkeys(options) for label in labels}
    for flag, texts in options.items():
        for text in texts:
            label, _, value = text.rpartition("=")
            if label not in labels:
                raise InputError(f"{flag} {text}: write LABEL=VALUE, with the label of a LABEL=FOLDER")
            if flag == "--fit" and value not in FITS:
                raise InputError(f"--fit {text}: choose from {', '.join(FITS)}")
            if flag == "--offset" and not re.fullmatch(r"[-+]?\d+(\.\d+)?", value):
                raise InputError(f"--offset {text}: give a number of frames, such as {label}=1 or {label}=-1")
            values[label][flag] = float(value) if flag == "--offset" else value
    return {
        label: PairingOptions(own["--pair-by"], own["--offset"], own["--fit"], given_frames, prefix=f"{label}=")
        for label, own in values.items()
    }


def _is_revision(name: str) -> bool:
    with suppress(DvcException, ValueError):
        return bool(open_revision(name).exists(paths.PARAMS.as_posix()))
    return False


def _open_experiments(labels: list[str], datasets: list[str], copies: Path) -> list[Experiment]:
    """Opens each NAME, REVISION or REVISION:NAME. A revision alone takes the only dataset that is named."""
    if not labels:
        raise InputError("also name the dataset that has the test clips, as in: vid2vid compare NAME other=FOLDER")
    named = {label.rpartition(":")[2] for label in labels if ":" in label or label in datasets} or set(datasets)
    experiments = []
    for number, label in enumerate(labels):
        revision, colon, dataset = label.rpartition(":")
        if not (colon or label in datasets):
            if len(named) != 1:
                advice = f"for a revision or an experiment, add the dataset, as in {label}:NAME"
                raise InputError(f"{label} is no dataset: {advice}")
            revision, dataset = label, next(iter(named))
        experiment = Experiment(label, dataset, revision, copies / str(number))
        if not revision and experiment.recorded_entry().evaluate != load(paths.PARAMS).entry(dataset).evaluate:
            raise InputError(f"the section evaluate of {dataset} has changed: `vid2vid run {dataset}` applies it")
        experiments.append(experiment)
    return experiments


def _name_shared_segmenter(experiments: list[Experiment]) -> None:
    """Settings leave out the name of their own dataset. If another dataset uses its segmenter, both must name it."""
    named = {experiment.settings.get(SEGMENTER) for experiment in experiments}
    for experiment in experiments:
        if experiment.dataset in named and experiment.recorded_entry().segmentation.weights_from == experiment.dataset:
            experiment.settings[SEGMENTER] = experiment.dataset


def _common_clips(experiments: list[Experiment]) -> tuple[list[RealClip], bool]:
    """Returns some of the test clips that all have, and whether their test clips are equal."""
    tests = [experiment.test_clips for experiment in experiments]
    names = [name for name in tests[0].index if all(name in test.index for test in tests)]
    sample = names[:: ceil(len(names) / CHECKED_CLIPS) or 1]
    clips = []
    for name in track(sample, "reading the clips", len(sample)):
        versions = [experiment.real_clip(name) for experiment in experiments]
        if all(np.array_equal(clip.rgb(0), versions[0].rgb(0)) for clip in versions):
            clips.append(min(versions, key=lambda clip: len(clip.times)))
    scored = {frozenset(row["clip"] for row in experiment.scores["clips"]) for experiment in experiments}
    return clips, len(clips) == len(sample) and len(scored) == 1 and all(test.equals(tests[0]) for test in tests)


def _in_workspace(experiments: list[Experiment]) -> Experiment | None:
    return next((experiment for experiment in experiments if not experiment.revision), None)


def _score_on_same_frames(
    experiments: list[Experiment],
    folders: dict[str, Path],
    chosen: dict[str, PairingOptions],
    given_frames: int | None,
    *,
    baselines: bool,
) -> dict[str, ComparedMethod]:
    """Scores the folders, and the experiments whose scores include frames that another method was given or lacks."""
    own = _in_workspace(experiments)
    if own is None:
        raise InputError(f"scoring needs the test clips of a dataset in the workspace: add {experiments[0].dataset}")
    entry = own.recorded_entry()
    if entry.application:
        raise InputError(f"{own.dataset} is a {entry.application}: compare its result with `vid2vid score`")
    given = max(given_frames or 0, *(experiment.given_frames for experiment in experiments))
    clips = other_methods.scored_clips(own.dataset, given)
    opened = {label: other_methods.open_folder(label, path, clips, chosen[label]) for label, path in folders.items()}
    complete = [clip for clip in clips if all(clip.name in videos for _, videos in opened.values())]
    if not complete:
        raise InputError(f"{' and '.join(folders)} have no test clip in common: generate the same clips with all")
    copied = max((method.copies.stop for method, _ in opened.values() if method.copies), default=0)
    if given_frames is None and copied > given:
        notice(f"a method begins with copies of real frames, so all skip {with_unit(copied, 'frame')} of each clip")
        complete = other_methods.skip_frames(complete, copied)
    common = [other_methods.covered_part(one, [videos[one.name] for _, videos in opened.values()]) for one in complete]
    methods = {one.label: one.as_method() for one in experiments if one.given_frames < given or common != clips}
    if not (methods or opened):
        return {}
    device = prepare_torch(load(paths.PARAMS).machine, None)
    with_scores = partial(other_methods.with_scores, clips=common, dataset=own.dataset, entry=entry, device=device)
    scored = {}
    for label, (method, videos) in opened.items():
        if method.is_cropped:
            (scored[label],) = with_scores([method], cropped=videos)
        else:
            methods[label] = method
    if methods:
        together = with_scores([*methods.values()], baselines=baselines and own.label in methods)
        scored |= dict(zip(methods, together, strict=True))
    # A method from a folder has no record of its training, so only the models have a description of the test.
    for one in (one for one in experiments if one.label in scored):
        new, about = scored[one.label].scores, one.scores["test"].keys() & {"footage", "left_out"}
        test = new["test"] | {name: one.scores["test"][name] for name in about}
        scored[one.label] = replace(scored[one.label], scores=new | {"test": test})
    return scored
