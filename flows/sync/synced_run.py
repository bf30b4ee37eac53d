"""Pulls before a run, and pushes afterwards: first the files to the DVC remote, then a commit that names them."""

import glob
import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import cached_property
from pathlib import Path
from typing import Literal

from flows import driver, stage_locks
from flows.fine_tune import save_request
from flows.last_run import LOCK_FILES
from flows.scheduler import Scheduler
from flows.sync import git, transfer
from flows.sync.unattended import SyncError
from pipeline import params, paths
from pipeline.engine import run_log
from pipeline.engine.cache import foreign_files
from pipeline.engine.cache.file_hashes import named_files
from pipeline.engine.stages import STAGES, TRAININGS
from pipeline.engine.targets import Target, with_upstream
from pipeline.errors import InputError, format_names
from pipeline.io import outputs, page_links
from pipeline.params.file import load, parse
from pipeline.runtime import log, source_code

UNFINISHED = stage_locks.DVC_TMP / "unfinished-sync.json"
"""It exists from the end of the pull to the end of the push."""
ABANDON = f"To abandon that run, delete {UNFINISHED}"
DATASET_LISTS = (paths.files_table, paths.file_hashes, paths.clip_list)
OWN_FILES = (
    *LOCK_FILES,
    paths.TABLES_DVC_YAML,
    paths.stage("*", "train") / "remarks.txt",  # projects from before 0.17 have it in git
    paths.main_scores("*"),
    *(table("*") for table in DATASET_LISTS),
    *(folder / ".gitignore" for folder in (paths.DATA / "*", paths.stage("*", "*"), paths.REPORTS)),
)
"""Patterns of the files in git that runs write."""
PUSH_ATTEMPTS = 3


@contextmanager
def synced(
    targets: list[Target],
    call: Callable[[str, Callable[[], None]], None] = lambda _name, work: work(),
    *,
    fine_tune: bool = False,
) -> Iterator[SyncedRun]:
    """Pulls, or resumes an unfinished run. The block runs the stages and sets `result`. A success is pushed.

    After a failure, the next run pulls again, because the fix may be a new commit or other footage.
    `call` gets the name and the function of each transfer.
    """
    if not paths.PARAMS.is_file():
        raise InputError(
            f"{paths.PARAMS} is not in this folder ({Path.cwd()}): start a synced run in a clone of your project"
        )
    with stage_locks.taking_turn("sync", "another synced run in this clone"):
        run = SyncedRun(targets, fine_tune=fine_tune)
        call("pull", run.begin)
        try:
            yield run
        except Exception:
            run.result = "failed"
            raise
        finally:
            if run.result == "failed":
                UNFINISHED.unlink(missing_ok=True)
        if run.result == "succeeded":
            call("push", run.push)


class SyncedRun:
    result: Literal["succeeded", "failed", "interrupted"] = "interrupted"
    outcome = ""
    """After the push, a sentence that says where the results are."""
    is_superseded = False
    """Whether the branch lacks the results: it is protected, or has received new data or settings during the run."""

    def __init__(self, targets: list[Target], *, fine_tune: bool = False) -> None:
        self._targets, self._fine_tunes = targets, fine_tune
        self._branch = git.Branch.current()
        self._name = f"{targets[0]} on the branch {self._branch.name}"
        self._settings: list[params.Entry] = []

    def begin(self) -> None:
        self._require_committed_settings()
        unfinished = outputs.read_marker(UNFINISHED, ["run"])
        if unfinished and unfinished["run"] == self._name and self._can_resume(has_results="has_results" in unfinished):
            self._require_committable_results()
            run_log.begin(f"Found {UNFINISHED}")
            log.say(f"Resuming an unfinished synced run, without a pull. {ABANDON}")
            transfer.prepare()
        else:
            if unfinished:  # it must not block the other deployments
                log.warn(
                    f"warning: abandoning the unfinished synced run up to {unfinished['run']}; its work stays cached"
                )
                UNFINISHED.unlink()
            with stage_locks.using_workspace(alone=True):
                self._pull()
                if self._fine_tunes:
                    self._push_start()
            self._mark_unfinished()
        self._settings = [*self._entries().values()]
        log.say(f"Running on commit {git.head()[:8]} of {self._branch.name}")

    def push(self) -> None:
        self._mark_unfinished(has_results=True)
        try:
            with stage_locks.using_workspace(alone=True):
                self.outcome = self._push()
        except InputError as error:
            if not UNFINISHED.exists():
                raise
            raise InputError(f"{error}. The results are kept, and the same command pushes them. {ABANDON}") from None
        UNFINISHED.unlink(missing_ok=True)
        if not self.is_superseded:
            self._delete_merged_results()
        log.say(self.outcome)

    def _mark_unfinished(self, **state: bool) -> None:
        with outputs.replacing(UNFINISHED) as file:
            file.write_text(json.dumps({"run": self._name, **state}))

    def _can_resume(self, *, has_results: bool) -> bool:
        """Returns whether only the push is missing, or the run's settings are unchanged upstream."""
        upstream = self._branch.fetch()
        if has_results:
            return True
        with suppress(InputError):  # the pull reports wrong settings
            new = parse(git.read(upstream, paths.PARAMS), paths.PARAMS)
            same_entries = all(new.entry(name) == entry for name, entry in self._entries().items())
            if same_entries and not git.differ("HEAD", upstream, self._settings_files()):
                return True
        log.say(f"The settings of {self._targets[0].dataset} have changed on {self._branch.upstream}")
        return False

    def _pull(self) -> None:
        before, upstream = git.head(), self._branch.fetch()
        if upstream != before:
            if files := self._changed_own_files():  # from a run that failed, was abandoned or was not synced
                commit = self._commit(files)
                git.git("update-ref", f"refs/heads/{self._results_branch(commit)}", commit)
                git.restore(files)
                log.say(
                    f"Saved the uncommitted {format_names(files)} in the local branch {self._results_branch(commit)}"
                )
            git.fast_forward(upstream)
        if Path.cwd() == paths.CHECKOUT and git.differ(before, upstream, source_code.OWN_PACKAGES):
            raise InputError("the pull has changed the code of vid2vid: start the run again")
        load(paths.PARAMS).require(self._targets[0].dataset)
        self._require_committable_results()
        run_log.begin(f"Pulling the stages of commit {upstream[:8]}")
        transfer.prepare()
        stages = with_upstream(self._targets, load(paths.PARAMS))
        if TRAININGS.isdisjoint(target.stage for target in stages):
            for file in filter(transfer.is_imported, self._footage_files()):
                transfer.update_footage(file)
        else:
            for name, entry in self._entries().items():
                transfer.require_current_footage(name, entry)
        for dataset in sorted({stage.dataset for stage in stages}):
            foreign_files.require_none(dataset)
        transfer.pull(stages, load(paths.PARAMS))

    def _push_start(self) -> None:
        """Commits the start of a fine-tuning and its settings. The run then has committed settings, as any other."""
        dataset = self._targets[0].dataset
        git.require_committable([str(paths.starts(dataset) / "start.dvc")])
        if not save_request(self._targets, transfer.push_file):
            return
        files = git.changed([paths.PARAMS, *map(paths.starts(dataset).joinpath, ("*.dvc", ".gitignore"))])
        commit = git.commit_files(files, f"Fine-tune {dataset}")
        try:
            if self._push_to_upstream(commit) != "pushed":
                advice = "run again, or if it is protected, on another branch"
                raise InputError(f"{self._branch.upstream} has not accepted the settings of the fine-tuning: {advice}")
        except BaseException:
            git.restore(files)
            raise
        git.advance_to(commit, files)

    def _push(self) -> str:
        if git.Branch.current() != self._branch or [*self._entries().values()] != self._settings:
            raise InputError("the branch or the dataset's settings have changed during the run: change them back")
        upstream = self._branch.upstream
        where = f"those of commit {git.head()[:8]}"
        for _ in range(PUSH_ATTEMPTS):
            transfer.push(self._stages(), load(paths.PARAMS))
            if files := self._changed_own_files():
                commit = self._commit(files)
                status = self._push_to_upstream(commit)
                if status == "pushed":
                    git.advance_to(commit, files)
                    return f"Pushed the results to {upstream} as commit {commit[:8]}"
                results = self._push_results_branch(commit)
                if status == "rejected":
                    self.is_superseded = True
                    return f"The results are only on the branch {results}, because {upstream} rejects pushes: merge it"
                log.say(f"{upstream} has moved during the run: pushed the results to the branch {results}")
                where = f"only on the branch {results}"
                git.restore(files)
            elif self._branch.fetch() == git.head():
                return f"Nothing to commit: the results are those of commit {git.head()[:8]}"
            UNFINISHED.unlink(missing_ok=True)
            try:
                self._pull()
                if not self._record_cached():
                    break
            except InputError as error:
                raise InputError(f"{error}. The results are {where}") from None
        self.is_superseded = True
        return f"The results are {where}, because {upstream} has changes that need another run"

    def _record_cached(self) -> bool:
        """Records the stages from cached results. Returns False, and changes nothing, if any would compute."""
        if any(step.missing or step.rows is None for step in driver.dry_run(self._targets)):
            return False
        scheduler = Scheduler(driver.prepare(self._targets))
        scheduler.run()
        if not scheduler.has_succeeded:
            raise InputError("the stages cannot be recorded on the new commit")
        return True

    def _push_to_upstream(self, commit: str) -> Literal["pushed", "moved", "rejected"]:
        if self._branch.fetch() != git.head():
            return "moved"
        try:
            self._branch.push(commit, self._branch.remote_ref)
        except SyncError as error:
            if error.is_network_failure:
                raise
            if self._branch.fetch() != git.head():  # somebody else was faster
                return "moved"
            log.warn(f"warning: {error}")
            return "rejected"
        return "pushed"

    def _push_results_branch(self, commit: str) -> str:
        """Returns the name of the branch. A repeated run reuses the branch that has the same files."""
        for earlier in self._branch.fetch_results(self._results_prefix):
            if not git.differ(earlier, commit):
                return self._results_branch(earlier)
        self._branch.push(commit, f"refs/heads/{self._results_branch(commit)}")
        return self._results_branch(commit)

    def _delete_merged_results(self) -> None:
        try:
            for commit in filter(transfer.has_results_of, self._branch.fetch_results(self._results_prefix)):
                self._branch.delete_remote(self._results_branch(commit), commit)
                log.say(f"Deleted the branch {self._results_branch(commit)}: {self._branch.upstream} has its results")
        except InputError as error:
            log.warn(f"warning: cannot delete merged results branches: {error}")

    def _commit(self, files: list[str]) -> str:
        return git.commit_files(files, f"Run {self._targets[0].dataset} up to the stage {self._targets[0].stage}")

    @cached_property
    def _results_prefix(self) -> str:
        return self._branch.results_prefix(self._targets[0].dataset)

    def _results_branch(self, commit: str) -> str:
        return git.results_branch(self._results_prefix, commit)

    def _stages(self) -> list[Target]:
        """Returns none if the dataset is missing or has wrong settings, because the pull may fix that."""
        with suppress(InputError):
            return with_upstream(self._targets, load(paths.PARAMS))
        return []

    def _entries(self) -> dict[str, params.Entry]:
        return {stage.dataset: load(paths.PARAMS).entry(stage.dataset) for stage in self._stages()}

    def _footage_files(self) -> list[Path]:
        return sorted(set(filter(None, map(transfer.footage_file, self._entries().values()))))

    def _changed_own_files(self) -> list[str]:
        pages = [(name, stage) for name in self._entries() for stage in paths.PAGES]
        links = (glob.escape(str(link)) for page in pages for link in page_links.find(*page))
        changed = git.changed([*OWN_FILES, *links, *filter(transfer.is_imported, self._footage_files())])
        return sorted([*changed, *git.removed_links(paths.page(*page) for page in pages)])

    def _require_committable_results(self) -> None:
        files = [table(name) for name in self._entries() for table in DATASET_LISTS]
        files += sorted({STAGES[target.stage].dvc_file.with_suffix(".lock") for target in self._stages()})
        git.require_committable([*map(str, files)])

    def _require_committed_settings(self) -> None:
        if changed := git.changed([paths.PARAMS, paths.DVC_YAML, *self._settings_files()]):
            raise InputError(f"a synced run needs committed settings: commit and push {format_names(changed)}")

    def _settings_files(self) -> list[Path]:
        """Returns the files with settings of this run, apart from params.yaml and dvc.yaml."""
        files = [Path(".dvc/config")]
        files += [file for file in self._footage_files() if not transfer.is_imported(file)]
        for name, entry in self._entries().items():
            named = (file for section in params.SECTION_NAMES for _, file in named_files(entry, section))
            files += [file for file in named if file.suffix == ".py" or file == params.palette_file(entry.source)]
            files += [path(name) for path in (paths.sequences, paths.own_labels, paths.keyframes, paths.things)]
        return [file for file in files if file.resolve().is_relative_to(Path.cwd())]
