"""`vid2vid compare`: opens models, experiments and the videos of other methods, and writes their comparison."""

import logging
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from math import ceil
from pathlib import Path

import numpy as np

from flows.compare_request import TWO_OR_MORE, Request, is_revision
from flows.experiments import Experiment
from pipeline import params, paths
from pipeline.commands.score import other_methods
from pipeline.commands.score.on_dataset import Benchmark
from pipeline.commands.score.other_methods import ScoredDataset
from pipeline.commands.score.other_models import JudgedModel
from pipeline.commands.synthesize.command import prepare_torch
from pipeline.engine.checkpoints import model_status
from pipeline.engine.checkpoints.named_models import find_model, require_trained_code
from pipeline.errors import InputError, did_you_mean
from pipeline.evaluation import evaluate
from pipeline.evaluation.real_clips import RealClip
from pipeline.evaluation.report import comparison
from pipeline.evaluation.report.comparison import ComparedMethod
from pipeline.evaluation.report.gate import Gate
from pipeline.inference.folder import project_datasets
from pipeline.inference.generator import is_custom
from pipeline.io import arrays, outputs
from pipeline.io.store import ALL_RESULTS, Store
from pipeline.params.file import load, load_or_released
from pipeline.params.metrics import OPTIONAL
from pipeline.runtime.progress import track

CHECKED_CLIPS = 50
"""At most this many test clips are read, to see whether all experiments have the same."""
SEGMENTER = "segmentation.weights_from"


@dataclass(frozen=True)
class Scored:
    """The scored methods, and the test clips that the page can show."""

    methods: dict[str, ComparedMethod]
    trivial: list[ComparedMethod]
    """The baselines, if they are asked for."""
    clips: list[RealClip]
    groups: dict[str, str]
    """See `comparison.write` for both."""


@outputs.clean_up_on_signals()
def run(
    names: list[str],
    out: Path | None,
    given_frames: int | None = None,
    *,
    on: str | None = None,
    segmenter: str | None = None,
    fail_if_worse: str | None = None,
    generator: Path | None = None,
    baselines: bool = False,
    common_frames: bool = False,
    pair_by: Sequence[str] = (),
    offset: Sequence[str] = (),
    fit: Sequence[str] = (),
) -> int:
    """Writes the page, prints the table, and returns the exit status.

    Each of `names` is NAME, REVISION, REVISION:NAME or LABEL=FOLDER. With `on`, it may be any model.
    """
    logging.getLogger("dvc").setLevel(logging.CRITICAL)
    gate = Gate.parse(fail_if_worse) if fail_if_worse is not None else None
    datasets = project_datasets(required=True) if on else load(paths.PARAMS).datasets()
    if len(names) < (1 if on and not gate else 2):
        raise InputError(TWO_OR_MORE)
    if generator and not on:
        raise InputError("--generator only works with --on")
    pairing = {"--pair-by": pair_by, "--offset": offset, "--fit": fit}
    request = Request.parse(names, datasets, pairing, given_frames, on=on, common_frames=common_frames)
    request = replace(request, baselines=baselines, segmenter=segmenter)
    with arrays.temporary_folder() as copies, ExitStack() as stack:

        def open_output(dataset: str) -> tuple[Path, Path]:
            folder = out or paths.REPORTS / f"{dataset}.compare"
            return folder, stack.enter_context(outputs.writing_folder(folder, comparison.written_files))

        if on:
            benchmark, entry = _open_benchmark(on, segmenter, gate)
            judged = _open_models(request, datasets, on, generator, copies)
            written, new = open_output(benchmark.scored.folder.name)
            stack.enter_context(Store(paths.store()).locked(ALL_RESULTS, shared=True))  # against `store prune`
            scored = _score_on(benchmark, entry, judged, request)
        else:
            experiments = _open_experiments(request.without_folders(), datasets, copies)
            written, new = open_output(experiments[0].dataset)
            scored = _score_experiments(experiments, request)
        columns = [*(scored.methods[label] for label in request.labels), *scored.trivial]
        columns += next(filter(None, (method.real_video() for method in columns)), [])
        common = set.intersection(*(set(column.clip_frames()) for column in columns))
        clips = [clip for clip in scored.clips if clip.name in common]
        lines = comparison.write(columns, new, clips=clips, groups=scored.groups)
    print(*lines, f"\n{written} has {', '.join(comparison.FILES)}.", sep="\n")
    print(f"Open this page in a browser: {(written / 'index.html').absolute().as_uri()}")
    if not gate:
        return 0
    status, verdict = gate.judge(columns, scored.groups)
    print(f"\n{verdict}")
    return status


def _open_benchmark(name: str, segmenter: str | None, gate: Gate | None) -> tuple[Benchmark, params.Entry | None]:
    finished, entry = model_status.open_current(name)
    scored = ScoredDataset.of(finished.folder, entry, segmenter)
    if gate and gate.metric.key in OPTIONAL:
        metrics = sorted({*scored.p.metrics, gate.metric.key})
        scored = replace(scored, p=scored.p.model_copy(update={"metrics": metrics}))
    machine = load_or_released().machine
    return Benchmark(finished, scored, machine, prepare_torch(machine, None)), entry


def _open_models(
    request: Request, datasets: list[str], on: str, generator: Path | None, copies: Path
) -> list[JudgedModel]:
    """A revision without a dataset takes the only one that is named."""
    names = request.models
    trained = {name for name in datasets if not load(paths.PARAMS).entry(name).is_test_only}
    named = {name.partition("@")[0] for name in names.values()} & trained or {on} & trained or trained
    models = []
    for number, label in enumerate(request.without_folders()):
        if label in names:
            folder = find_model(names[label])
            if generator and is_custom(folder.networks):
                folder = find_model(names[label], generator)
            else:
                require_trained_code(folder)
            models.append(JudgedModel.of(label, folder))
        elif is_revision(label.rpartition(":")[0] or label):
            models.append(_experiment(label, datasets, named, copies / str(number)).as_model(generator))
        else:
            raise InputError(f"{label} is no dataset, revision or folder of a model{did_you_mean(label, datasets)}")
    return models


def _score_on(benchmark: Benchmark, entry: params.Entry | None, models: list[JudgedModel], request: Request) -> Scored:
    name = benchmark.scored.folder.name
    methods = benchmark.score(
        models, request.folders, request.pairing, request.given_frames, baselines=request.baselines
    )
    sequences = benchmark.finished.clips("test").set_index("clip")["sequence"]
    groups = (
        Experiment(name, name, "", Path()).groups() if entry else {str(clip): one for clip, one in sequences.items()}
    )
    whole = [method for method in methods.values() if not method.is_cropped]
    trivial = whole[0].baselines() if request.baselines and whole else []
    return Scored(methods, trivial, benchmark.test_clips(), groups)


def _score_experiments(experiments: list[Experiment], request: Request) -> Scored:
    """Takes the stored scores of the experiments, unless they need new ones to be comparable."""
    methods = {experiment.label: experiment.as_method() for experiment in experiments}
    _name_shared_segmenter(experiments)
    clips, are_same = _common_clips(experiments)
    own = _in_workspace(experiments)
    skip_others = are_same and len({experiment.given_frames for experiment in experiments}) > 1
    is_asked = request.folders or request.given_frames or request.segmenter
    if is_asked or (skip_others and own and not own.recorded_entry().application):
        if not are_same:
            raise InputError(f"{' and '.join(methods)} have different test clips: name only one of them, or add --on")
        if request.segmenter and not comparison.have_same_labels([*methods.values()]):
            raise InputError(f"--segmenter: {' and '.join(methods)} have different labels: add --on DATASET")
        methods |= _score_on_same_frames(experiments, request)
    trivial = methods[(own or experiments[0]).label].baselines() if request.baselines else []
    return Scored(methods, trivial, clips, experiments[0].groups() if are_same else {})


def _open_experiments(labels: list[str], datasets: list[str], copies: Path) -> list[Experiment]:
    """Opens each NAME, REVISION or REVISION:NAME. A revision alone takes the only dataset that is named."""
    if not labels:
        raise InputError("also name the dataset that has the test clips, as in: vid2vid compare NAME other=FOLDER")
    named = {label.rpartition(":")[2] for label in labels if ":" in label or label in datasets} or set(datasets)
    experiments = []
    for number, label in enumerate(labels):
        experiment = _experiment(label, datasets, named, copies / str(number))
        revision, dataset = experiment.revision, experiment.dataset
        if not revision and experiment.recorded_entry().evaluate != load(paths.PARAMS).entry(dataset).evaluate:
            raise InputError(f"the section evaluate of {dataset} has changed: `vid2vid run {dataset}` applies it")
        experiments.append(experiment)
    return experiments


def _experiment(label: str, datasets: list[str], named: set[str], copies: Path) -> Experiment:
    """`named`: the datasets that a revision without one may mean."""
    revision, colon, dataset = label.rpartition(":")
    if not (colon or label in datasets):
        if len(named) != 1:
            advice = f"for a revision or an experiment, add the dataset, as in {label}:NAME"
            raise InputError(f"{label} is no dataset: {advice}")
        revision, dataset = label, next(iter(named))
    return Experiment(label, dataset, revision, copies)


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


def _score_on_same_frames(experiments: list[Experiment], request: Request) -> dict[str, ComparedMethod]:
    """Scores the folders, and the experiments whose scores include frames that another method was given or lacks."""
    own = _in_workspace(experiments)
    if own is None:
        raise InputError(f"scoring needs the test clips of a dataset in the workspace: add {experiments[0].dataset}")
    entry = own.recorded_entry()
    if entry.application:
        raise InputError(f"{own.dataset} is a {entry.application}: compare its result with `vid2vid score`")
    given = max(request.given_frames or 0, *(experiment.given_frames for experiment in experiments))
    clips, skips_copies = other_methods.scored_clips(own.dataset, given), request.given_frames is None
    opened, common = other_methods.open_folders(request.folders, request.pairing, clips, skips_copies=skips_copies)
    are_all_new = request.segmenter or common != clips
    methods = {one.label: one.as_method() for one in experiments if one.given_frames < given or are_all_new}
    if not (methods or opened):
        return {}
    dataset = ScoredDataset.of(paths.DATA / own.dataset, entry, request.segmenter)
    trivial = None
    if request.baselines and own.label in methods:
        folder = partial(paths.stage, own.dataset)
        trivial = evaluate.open_videos(
            folder("clips"), dataset.stage("segmentation"), folder("dataset"), folder("synthesize")
        )
    device = prepare_torch(load(paths.PARAMS).machine, None)
    return other_methods.score_methods(methods, opened, common, dataset, device, baselines=trivial)
