"""The git commands of a synced run. None of them forces a push, discards a change or asks for a password."""

import os
import re
import subprocess
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from flows import environment
from pipeline.errors import InputError

NO_PROMPTS = {"GIT_TERMINAL_PROMPT": "0", "GIT_ASKPASS": "", "SSH_ASKPASS_REQUIRE": "never", "GCM_INTERACTIVE": "never"}
GIT_SECONDS = 900
"""A stalled connection would otherwise block all runs in the clone."""
MAX_ERROR_CHARACTERS = 600


def run_unattended(command: Sequence[str], problem: str, timeout: float | None = None, /, **variables: str) -> str:
    """Returns the output of a command. It runs in a session without a terminal, so ssh cannot ask for a passphrase."""
    try:
        process = subprocess.Popen(
            command,
            env=environment.variables(**NO_PROMPTS, **variables),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,
        )
    except FileNotFoundError:
        raise InputError(f"a synced run needs {command[0]}: install it") from None
    with process:
        try:
            output, errors = process.communicate(timeout=timeout)
        except subprocess.TimeoutExpired:
            raise InputError(f"{problem} (no answer after {timeout} seconds)") from None
        finally:
            process.terminate()  # after Ctrl-C; unlike SIGKILL, it lets git remove its lock files
    if process.returncode:
        cause = without_credentials(" ".join(errors.decode(errors="replace").split()))
        raise InputError(f"{problem} ({cause[:MAX_ERROR_CHARACTERS]})" if cause else problem)
    return os.fsdecode(output).rstrip("\n")


def git(*arguments: str, problem: str = "", **variables: str) -> str:
    """Runs git without hooks, because those of `dvc install` would transfer the footage."""
    command = ["git", "-c", f"core.hooksPath={os.devnull}", "-c", "user.useConfigOnly=true", *arguments]
    return run_unattended(command, problem or f"`git {arguments[0]}` failed", GIT_SECONDS, **variables)


@dataclass(frozen=True)
class Branch:
    """The branch that is checked out, and its upstream branch."""

    name: str
    remote: str
    remote_ref: str

    @classmethod
    def current(cls) -> "Branch":
        """Raises InputError if a commit could not be made or pushed."""
        name = git(
            "symbolic-ref", "-q", "--short", "HEAD", problem="a synced run needs a branch: run `git switch NAME`"
        )
        no_upstream = (
            f"the branch {name} has no upstream: run `git push -u origin {name}`, after `git remote add` if needed"
        )
        remote, ref = (git("config", f"branch.{name}.{key}", problem=no_upstream) for key in ("remote", "merge"))
        try:
            for role in ("AUTHOR", "COMMITTER"):
                git("var", f"GIT_{role}_IDENT")
        except InputError:
            raise InputError(
                "a synced run needs a git identity: set user.name and user.email with `git config`"
            ) from None
        return cls(name, remote, ref)

    def fetch(self) -> str:
        """Returns the newest upstream commit. Raises InputError for local commits, which a push would publish."""
        git("fetch", "-q", self.remote, problem=f"cannot fetch from {self.remote}: check its URL and credentials")
        if git("rev-list", "@{upstream}..HEAD"):
            raise InputError(f"the branch {self.name} has commits that are not pushed: push them first")
        return git("rev-parse", "@{upstream}")

    def push(self, commit: str, ref: str) -> None:
        git("push", "-q", "--no-follow-tags", self.remote, f"{commit}:{ref}")


def head() -> str:
    return git("rev-parse", "HEAD")


def without_credentials(text: str) -> str:
    """Removes user names and passwords from the URLs in `text`."""
    return re.sub(r"(?<=://)[^/@]*@", "", text)


def changed(patterns: Iterable[object]) -> list[str]:
    """Returns the files that match a pattern and differ from HEAD, also new ones."""
    specs = [f":(glob){pattern}" for pattern in patterns]
    tracked = git("diff", "-z", "--name-only", "--no-renames", "--relative", "HEAD", "--", *specs)
    untracked = git("ls-files", "-z", "--others", "--exclude-standard", "--", *specs)
    return sorted(set(f"{tracked}{untracked}".split("\0")) - {""})


def commit_files(files: list[str], message: str) -> str:
    """Returns a commit of only these files. The branch and the index stay, so a failed push leaves nothing to undo."""
    with TemporaryDirectory() as folder:
        index = str(Path(folder, "index"))
        git("read-tree", "HEAD", GIT_INDEX_FILE=index)
        git("update-index", "--add", "--remove", "--", *files, GIT_INDEX_FILE=index)
        return git("commit-tree", git("write-tree", GIT_INDEX_FILE=index), "-p", "HEAD", "-m", message)


def advance_to(commit: str, files: list[str]) -> None:
    """Moves the branch to a commit of `commit_files`."""
    git("update-index", "--add", "--remove", "--", *files)
    git("update-ref", "HEAD", commit, f"{commit}^")


def restore(files: list[str]) -> None:
    """Sets the files back to HEAD, and removes new ones. The caller has saved them in a commit."""
    git("update-index", "--add", "--remove", "--", *files)
    git("restore", "--source=HEAD", "--staged", "--worktree", "--", *files)


def fast_forward(commit: str) -> None:
    problem = "the branch cannot be fast-forwarded"
    git("merge", "-q", "--ff-only", "--no-autostash", "--no-overwrite-ignore", commit, problem=problem)
