"""`vid2vid update`: brings a project to the installed release. Runs no stage, and says which would run again."""

import re
import uuid
from contextlib import suppress
from itertools import product

from flows.dvc_records import Recorder
from pipeline import params, paths
from pipeline.engine import main_scores, versions
from pipeline.engine.cache import file_hashes, foreign_files, older_clips, stage_outputs
from pipeline.engine.dry_run import DryRun, StageForecast, table
from pipeline.engine.stages import SCAN, STAGES
from pipeline.engine.targets import Target, with_upstream
from pipeline.engine.unused_stages import skip_if_unused
from pipeline.errors import InputError, format_names
from pipeline.io import outputs
from pipeline.io.store import SIZES, Store, walk_files
from pipeline.params.changed_defaults import CLIPS_VERSION
from pipeline.params.file import Params, load
from pipeline.preprocessing.clips import raw_files
from pipeline.project import create, edit_params, migration, stage_files
from pipeline.runtime import source_code, user_code


def run() -> int:
    """Raises the versions in params.yaml, rewrites dvc.yaml, and records what stays valid. Returns the exit status."""
    for dataset in load(paths.PARAMS).datasets():
        foreign_files.require_none(dataset)
    older = update_files(load(paths.PARAMS))
    stage_files.declare_datasets()
    all_params = load(paths.PARAMS)
    for dataset in all_params.datasets():
        with suppress(InputError):  # its next run reports a wrong entry
            create.ignore_footage(all_params.entry(dataset).source)
            if dataset in older:
                file_hashes.write(dataset, all_params.entry(dataset))  # in a clone, its versions show the migration
                _warn_of_older_results(dataset, all_params.entry(dataset))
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


def update_files(all_params: Params) -> list[str]:
    """Writes params.yaml and dvc.yaml. Returns the datasets that have results from before 0.18."""
    older = [dataset for dataset in all_params.datasets() if older_clips.is_not_migrated(dataset, all_params)]
    is_project = paths.PARAMS.resolve().parent != paths.CHECKOUT  # in a clone, `git pull` brings versions and defaults
    raised = versions.raised(all_params)
    for name in (name for name in raised if name not in STAGES):
        print(f"the backend {name} has version {versions.installed()[name]} now, which gives other results")
    _replace_links(Store(paths.store()))
    for dataset in older:
        with suppress(InputError):  # its next run reports a wrong entry
            _keep_imports(all_params.entry(dataset))
    with edit_params.editing() as content:
        is_older_file = all_params.version("clips", STAGES["clips"].version) < CLIPS_VERSION
        migration.migrate(content, older, with_top=is_project and (is_older_file or bool(older)))
        if is_project:
            for name, version in versions.installed().items():
                edit_params.put(content, ["versions", name], version)
    for file in (paths.DVC_YAML, paths.TABLES_DVC_YAML) if is_project else ():
        if file == paths.DVC_YAML or file.exists():
            stage_files.write(file)
    return older


def _keep_imports(entry: params.Entry) -> None:
    """Notes the present imports of custom losses and backends, so that the results from before 0.18 keep their keys."""
    sections = [*(section for _, section in entry), *entry.extra_maps.values()]
    backends = (section.own_file for section in sections if isinstance(section, params.Backend) and section.own_file)
    for file in (*backends, *(loss.path for loss in entry.train.own_terms().values())):
        if imports := user_code.tracked_imports(file):
            with paths.OLDER_IMPORTS.open("a") as listed:
                print(user_code.sha256_with(file, imports.values()), file, file=listed)


def _replace_links(store: Store) -> None:
    """Replaces the links into DVC's cache that releases before 0.4 have stored. `dvc gc` would break them."""
    older = (store.path(key) for key in store.keys() if not (store.path(key) / SIZES).exists())
    for link in (file for entry in older for file in walk_files(entry) if file.is_symlink()):
        outputs.link_or_copy(link, real := store.temporary / uuid.uuid4().hex)
        outputs.move_finished(real, link)


def _warn_of_older_results(dataset: str, entry: params.Entry) -> None:
    if isinstance(entry.source, params.Edit):
        if any(thing.do in ("blur", "remove", "cut_out") for thing in entry.source.things.values()):
            print(f"warning: the results of {dataset} can show what is blurred, removed or cut away: run it again")
    elif faults := older_clips.faults_of([*older_clips.results(dataset, Store(paths.store())).values()]):
        print(
            f"{dataset} keeps its clips, which have {format_names(faults)}. "
            f"To cut them again and retrain: vid2vid run {dataset} --recompute clips"
        )
    named = (file for section in params.SECTION_NAMES for _, file in file_hashes.named_files(entry, section))
    for file in (file for file in named if file.suffix == ".py" and file.is_file()):
        for module in re.findall(r"(?m)^\s*(?:from|import) (pipeline[\w.]*)", file.read_text(errors="replace")):
            if not source_code.module_file(module):
                print(f"warning: {file} imports {module}, which has moved: correcting that recomputes its results")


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
