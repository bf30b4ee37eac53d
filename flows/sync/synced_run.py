"""Pulls before a run, and pushes afterwards: first the files to the DVC remote, then a commit that names them."""

import json
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Literal

from flows import driver, stage_locks
from flows.last_run import LOCK_FILES
from flows.sync import git, transfer
from pipeline import log, params, paths, source_code
from pipeline.engine import run_log
from pipeline.engine.file_hashes import named_files
from pipeline.engine.stages import TRAININGS
from pipeline.engine.targets import Target, with_upstream
from pipeline.errors import InputError, format_names
from pipeline.io import outputs
from pipeline.params.file import load

UNFINISHED = stage_locks.DVC_TMP / "unfinished-sync.json"
"""It exists from the end of the pull to the end of the push."""
ABANDON = f"To abandon that run, delete {UNFINISHED}"
OWN_FILES = (
    *LOCK_FILES,
    paths.TABLES_DVC_YAML,
    paths.stage("*", "train") / "remarks.txt",  # the report shows it, but it is not a DVC output
    *(table("*") for table in (paths.files_table, paths.file_hashes, paths.clip_list)),
    *(folder / ".gitignore" for folder in (paths.DATA / "*", paths.stage("*", "*"), paths.REPORTS)),
)
"""Patterns of the files in git that runs write."""
PUSH_ATTEMPTS = 3


@contextmanager
def synced(targets: list[Target]) -> Iterator["SyncedRun"]:
    """Pulls, or resumes an unfinished run. The block runs the stages and sets `result`. A success is pushed.

    After a failure, the next run pulls again, because the fix may be a new commit or other footage.
    """
    if not paths.PARAMS.is_file():
        raise InputError(
            f"{paths.PARAMS} is not in this folder ({Path.cwd()}): start a synced run in a clone of your project"
        )
    with stage_locks.taking_turn("sync", "another synced run in this clone"):
        run = SyncedRun(targets)
        run.begin()
        try:
            yield run
        except Exception:
            run.result = "failed"
            raise
        finally:
            if run.result == "failed":
                UNFINISHED.unlink(missing_ok=True)
        if run.result == "succeeded":
            run.push()


class SyncedRun:
    result: Literal["succeeded", "failed", "interrupted"] = "interrupted"
    outcome = ""
    """After the push, a sentence that says where the results are."""
    is_superseded = False
    """Whether the branch has received new data or settings during the run."""

    def __init__(self, targets: list[Target]) -> None:
        self._targets = targets
        self._branch = git.Branch.current()
        self._name = f"{targets[0]} on the branch {self._branch.name}"
        self._settings: list[params.Entry] = []

    def begin(self) -> None:
        self._require_committed_settings()
        unfinished = outputs.read_marker(UNFINISHED, ["run"])
        if unfinished and unfinished["run"] == self._name:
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
            with outputs.replacing(UNFINISHED) as file:
                file.write_text(json.dumps({"run": self._name}))
        self._settings = [*self._entries().values()]
        log.say(f"Running on commit {git.head()[:8]} of {self._branch.name}")

    def push(self) -> None:
        try:
            with stage_locks.using_workspace(alone=True):
                self.outcome = self._push()
        except InputError as error:
            if not UNFINISHED.exists():
                raise
            raise InputError(f"{error}. The results are kept, and the same command pushes them. {ABANDON}") from None
        UNFINISHED.unlink(missing_ok=True)
        log.say(self.outcome)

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
        changed_code = git.git("diff", "--name-only", before, upstream, "--", *source_code.OWN_PACKAGES)
        if changed_code and Path.cwd() == paths.CHECKOUT:
            raise InputError("the pull has changed the code of vid2vid: start the run again")
        load(paths.PARAMS).require(self._targets[0].dataset)
        run_log.begin(f"Pulling the stages of commit {upstream[:8]}")
        transfer.prepare()
        stages = with_upstream(self._targets, load(paths.PARAMS))
        if TRAININGS.isdisjoint(target.stage for target in stages):
            for file in filter(transfer.is_imported, self._footage_files()):
                transfer.update_footage(file)
        else:
            for name, entry in self._entries().items():
                transfer.require_current_footage(name, entry)
        transfer.pull(stages)

    def _push(self) -> str:
        if git.Branch.current() != self._branch or [*self._entries().values()] != self._settings:
            raise InputError("the branch or the dataset's settings have changed during the run: change them back")
        where = f"those of commit {git.head()[:8]}"
        for _ in range(PUSH_ATTEMPTS):
            transfer.push(self._stages(), load(paths.PARAMS))
            if files := self._changed_own_files():
                commit = self._commit(files)
                if self._push_unless_moved(commit):
                    git.advance_to(commit, files)
                    return f"Pushed the results to {self._branch.name} as commit {commit[:8]}"
                results = self._results_branch(commit)
                self._branch.push(commit, f"refs/heads/{results}")
                log.say(f"{self._branch.name} has moved during the run: pushed the results to the branch {results}")
                where = f"only on the branch {results}"
                git.restore(files)
            elif self._branch.fetch() == git.head():
                return f"Nothing to commit: the results are those of commit {git.head()[:8]}"
            UNFINISHED.unlink(missing_ok=True)
            try:
                self._pull()
                if not driver.record_cached(self._targets):
                    break
            except InputError as error:
                raise InputError(f"{error}. The results are {where}") from None
        self.is_superseded = True
        return f"The results are {where}, because {self._branch.name} has changes that need another run"

    def _push_unless_moved(self, commit: str) -> bool:
        if self._branch.fetch() != git.head():
            return False
        try:
            self._branch.push(commit, self._branch.remote_ref)
        except InputError:
            if self._branch.fetch() == git.head():  # nobody else was faster
                raise
            return False
        return True

    def _commit(self, files: list[str]) -> str:
        return git.commit_files(files, f"Run {self._targets[0].dataset} up to the stage {self._targets[0].stage}")

    def _results_branch(self, commit: str) -> str:
        return f"results/{self._targets[0].dataset}/{commit[:8]}"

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
        return git.changed([*OWN_FILES, *filter(transfer.is_imported, self._footage_files())])

    def _require_committed_settings(self) -> None:
        files = [paths.PARAMS, paths.DVC_YAML, Path(".dvc/config")]
        files += [file for file in self._footage_files() if not transfer.is_imported(file)]
        for name, entry in self._entries().items():
            named = (file for section in params.SECTION_NAMES for _, file in named_files(entry, section))
            files += [file for file in named if file.suffix == ".py" or file == params.palette_file(entry.source)]
            files += [path(name) for path in (paths.sequences, paths.own_labels, paths.keyframes, paths.things)]
        if changed := git.changed(file for file in files if file.resolve().is_relative_to(Path.cwd())):
            raise InputError(f"a synced run needs committed settings: commit and push {format_names(changed)}")
