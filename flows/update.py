"""`vid2vid update`: brings a project to the installed release. Runs no stage, and says which would run again."""

from contextlib import suppress
from itertools import product

from flows.dvc_records import Recorder
from pipeline import params, paths
from pipeline.engine import main_scores, versions
from pipeline.engine.cache import adopted, file_hashes, foreign_files, stage_outputs
from pipeline.engine.cache.records import RunRecord
from pipeline.engine.dry_run import DryRun, StageForecast, table
from pipeline.engine.stages import SCAN, STAGES
from pipeline.engine.targets import Target, with_upstream
from pipeline.engine.unused_stages import skip_if_unused
from pipeline.errors import InputError, format_names
from pipeline.io.store import Store
from pipeline.params.file import Params, load
from pipeline.preprocessing.backends import raised_versions
from pipeline.preprocessing.clips import raw_files
from pipeline.project import adoption, create, earlier_pages, edit_params, migration, stage_files
from pipeline.runtime.progress import track


def run() -> int:
    """Migrates params.yaml, rewrites dvc.yaml, and adopts and records what stays valid. Returns the exit status.

    Each step can be repeated. A dataset does not run until its results are adopted.
    """
    _move_pages()  # an interrupted move leaves the user's files in an output
    for dataset in load(paths.PARAMS).datasets():
        foreign_files.require_none(dataset)
    not_adopted = migrate()
    stage_files.declare_datasets()
    all_params = load(paths.PARAMS)
    for dataset in all_params.datasets():
        with suppress(InputError):  # its next run reports a wrong entry
            create.ignore_footage(all_params.entry(dataset).source)
            _warn_of_earlier_results(dataset, all_params.entry(dataset))
    for dataset, optional in product(all_params.datasets(), params.OPTIONAL_SECTIONS):
        has_later_stage = any(paths.stage(dataset, name).is_dir() for name in ("dataset", "quality_page"))
        if has_later_stage and not paths.stage(dataset, optional).exists():
            skip_if_unused(optional, dataset)  # later stages depend on its empty output
    steps = _finished_stages(all_params)
    # DVC can only record a stage whose inputs are there.
    current = {step.target for step in steps if not (step.is_outdated or step.problem)} - not_adopted
    kept = [step.target for step in steps if current.issuperset(with_upstream([step.target], all_params))]
    print(f"{len(kept)} results are up to date")
    for step in steps:
        if step.is_used and step.target not in current:
            state = "would run again" if step.is_outdated else "is not checked"
            print(f"{step.target} {state}: {step.problem or table.why(step)}")
    if absent := _absent_outputs(all_params):
        print(
            f"the outputs of {format_names(absent)} are missing, so `dvc repro` may compute them: "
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


def migrate() -> set[Target]:
    """Writes params.yaml and dvc.yaml, and adopts results. Returns the stages of earlier releases that are left."""
    is_project = paths.PARAMS.resolve().parent != paths.CHECKOUT  # in a clone, `git pull` brings versions and defaults
    if is_project:
        create.write_ignore_rules()
    all_params, with_results = load(paths.PARAMS), []
    _move_pages()
    for dataset in all_params.datasets():
        with suppress(InputError):  # its next run reports a wrong entry
            with_results += [dataset] * versions.is_of_earlier_release(dataset, all_params)
    for name in (name for name in versions.raised(all_params) if name in raised_versions()):
        print(f"the backend {name} has version {versions.installed()[name]} now, which gives other results")
    with edit_params.editing() as content:
        migration.migrate(content, with_results)
        for name, version in versions.installed().items() if is_project else ():
            edit_params.put(content, ["versions", name], version)
    for file in (paths.DVC_YAML, paths.TABLES_DVC_YAML) if is_project else ():
        if file == paths.DVC_YAML or file.exists():
            stage_files.write(file)
    all_params, left = load(paths.PARAMS), set[Target]()
    for dataset in track(all_params.datasets(), "adopting results", len(all_params.datasets())):
        with suppress(InputError):
            left |= adoption.adopt(dataset, all_params)
            if paths.adopted_keys(dataset).is_file():
                adoption.adopt_unfinished(dataset, all_params)
                adoption.revoke_disproven(dataset, all_params)
        with suppress(InputError):
            adoption.track_imports(dataset, all_params)
    return left


def _move_pages() -> None:
    for dataset, stage in product(load(paths.PARAMS).datasets(), paths.PAGES):
        earlier_pages.move(Target(stage, dataset))


def _warn_of_earlier_results(dataset: str, entry: params.Entry) -> None:
    in_use = stage_outputs.keys_in_use("clips", dataset, Store(paths.store()))
    faults = {
        fault for row in adopted.read(dataset) if row.stored_key in in_use for fault in row.faults.split(";") if fault
    }
    lines = [".".join(place) for place in migration.old_defaults(edit_params.read()["datasets"][dataset])]
    kept = [f"clips with {format_names(sorted(faults))}"] * bool(faults) + [
        f"the old defaults of {format_names(lines, most=9)}"
    ] * bool(lines)
    if kept:
        print(
            f"{dataset} keeps {', and '.join(kept)}. "
            f"To use today's, which retrains its model: vid2vid run {dataset} --recompute clips"
        )
    things = entry.source.things.values() if isinstance(entry.source, params.Edit) else ()
    last = RunRecord.last(STAGES["synthesize"], dataset, Store(paths.store()))
    if any(thing.hides_footage for thing in things) and last and "synthesize_edit" not in last.versions:
        print(f"warning: the results of {dataset} can show what is blurred, removed or cut away: run it again")


def _finished_stages(all_params: Params) -> list[StageForecast]:
    """Returns a dry run of all stages that have an output. It takes the raw files from the last scan, as DVC does."""
    everything = [Target(stage, dataset) for dataset in all_params.datasets() for stage in STAGES]
    finished = [target for target in everything if paths.manifest(target.folder).is_file()]
    stages = with_upstream(finished, all_params)
    files = {dataset: raw_files.last_scan(dataset) for dataset in {stage.dataset for stage in stages}}
    return [step for step in DryRun(all_params, files).steps(stages) if step.target in finished]


def _absent_outputs(all_params: Params) -> list[str]:
    """Returns the stages in dvc.lock that cannot be recorded again."""
    targets = (Target(stage, dataset) for dataset in all_params.datasets() for stage in STAGES)
    absent = (target for target in targets if not paths.manifest(target.folder).is_file())
    return [str(target) for target in absent if stage_outputs.lock_entry(STAGES[target.stage], target.dataset)]
