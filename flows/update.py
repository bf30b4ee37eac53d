"""`vid2vid update`: brings a project to the installed release. Runs no stage, and says which would run again."""

from contextlib import suppress
from itertools import product

from flows.dvc_records import Recorder
from pipeline import params, paths
from pipeline.engine import main_scores
from pipeline.engine.cache import file_hashes, foreign_files, stage_outputs
from pipeline.engine.dry_run import DryRun, StageForecast, table
from pipeline.engine.stages import SCAN, STAGES
from pipeline.engine.targets import Target, with_upstream
from pipeline.engine.unused_stages import skip_if_unused
from pipeline.errors import InputError, format_names
from pipeline.io.dvc_lock import MANIFESTS
from pipeline.params.file import Params, load
from pipeline.preprocessing import backends
from pipeline.preprocessing.clips import raw_files
from pipeline.project import create, edit_params, stage_files


def run() -> int:
    """Raises the versions in params.yaml, rewrites dvc.yaml, and records what stays valid. Returns the exit status."""
    for dataset in load(paths.PARAMS).datasets():
        foreign_files.require_none(dataset)
    if paths.PARAMS.resolve().parent != paths.CHECKOUT:  # there, `git pull` updates these files
        all_params = load(paths.PARAMS)
        for name, stage in STAGES.items():
            all_params.version(name, stage.version)  # refuses a project of a newer release
        for name, new in backends.raised_versions().items():
            if new > all_params.version(name, new, unlisted=1):
                print(f"the backend {name} has version {new} now, which gives other results")
        edit_params.edit(_with_installed_versions)
        stage_files.write()
        if paths.TABLES_DVC_YAML.exists():
            stage_files.write(paths.TABLES_DVC_YAML)
    stage_files.declare_datasets()
    all_params = load(paths.PARAMS)
    for dataset in all_params.datasets():
        with suppress(InputError):  # its next run reports a wrong entry
            create.ignore_footage(all_params.entry(dataset).source)
    for dataset, optional in product(all_params.datasets(), params.OPTIONAL_SECTIONS):
        has_later_stage = any(paths.stage(dataset, name).is_dir() for name in ("dataset", "quality_page"))
        if has_later_stage and not paths.stage(dataset, optional).exists():
            skip_if_unused(optional, dataset)  # later stages depend on its empty output
    steps = _finished_stages(all_params)
    # DVC can only record a stage whose inputs are there.
    current = {step.target for step in steps if not (step.is_outdated or step.problem)}
    kept = [step.target for step in steps if current.issuperset(with_upstream([step.target], all_params))]
    print(f"{len(kept)} results are up to date")
    for step in steps:
        if step.is_used and step.target not in current:
            state = "would run again" if step.is_outdated else "is not checked"
            print(f"{step.target} {state}: {step.problem or table.why(step)}")
    if absent := _absent_older_outputs(all_params):
        print(
            f"the outputs of {format_names(absent)} are missing, so `dvc repro` would compute them: "
            "run `dvc pull`, and then `vid2vid update` again"
        )
    recorder = Recorder()
    for dataset in dict.fromkeys(target.dataset for target in kept):
        file_hashes.write(dataset, all_params.entry(dataset))
        main_scores.restore(dataset)
        recorder.record(Target(SCAN, dataset))
    for target in kept:  # otherwise, DVC would run them because their commands and dependencies have changed
        if not target.is_frozen:
            recorder.record(target)
    recorder.write()
    return 0


def _finished_stages(all_params: Params) -> list[StageForecast]:
    """Returns a dry run of all stages that have an output. It takes the raw files from the last scan, as DVC does."""
    everything = [Target(stage, dataset) for dataset in all_params.datasets() for stage in STAGES]
    finished = [target for target in everything if paths.manifest(target.folder).is_file()]
    stages = with_upstream(finished, all_params)
    files = {dataset: raw_files.last_scan(dataset) for dataset in {stage.dataset for stage in stages}}
    return [step for step in DryRun(all_params, files).steps(stages) if step.target in finished]


def _absent_older_outputs(all_params: Params) -> list[str]:
    """Returns the stages that a release before 0.17 has recorded, and that cannot be recorded again."""
    targets = (Target(stage, dataset) for dataset in all_params.datasets() for stage in STAGES)
    absent = (target for target in targets if not paths.manifest(target.folder).is_file())
    locked = {str(target): stage_outputs.lock_entry(STAGES[target.stage], target.dataset) for target in absent}
    return [name for name, entry in locked.items() if entry and f"{MANIFESTS}." not in str(entry.get("params"))]


def _with_installed_versions(text: str) -> str:
    for name, version in create.installed_versions().items():
        text = edit_params.put(text, "versions", name, version)
    return text
