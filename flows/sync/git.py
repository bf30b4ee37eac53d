"""The git commands of a synced run. None of them forces a push, discards a change or asks for a password."""

import os
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from flows.sync.unattended import SyncError, run_unattended, with_retries
from pipeline.errors import InputError


def git(*arguments: str, problem: str = "", **variables: str) -> str:
    """Runs git without hooks, because those of `dvc install` would transfer the footage."""
    command = ["git", "-c", f"core.hooksPath={os.devnull}", "-c", "user.useConfigOnly=true", *arguments]
    return run_unattended(command, problem or f"`git {arguments[0]}` failed", LC_ALL="C", **variables)


def _lookup(*arguments: str) -> str:
    """Runs a git command that fails if it finds nothing, and then returns an empty string."""
    with suppress(SyncError):
        return git(*arguments)
    return ""


def _transfer(*arguments: str, problem: str = "") -> str:
    return with_retries(lambda: git(*arguments, problem=problem))


@dataclass(frozen=True)
class Branch:
    """The branch that is checked out, and its upstream branch."""

    name: str
    remote: str
    remote_ref: str

    @classmethod
    def current(cls) -> Branch:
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
        branch = cls(name, remote, ref)
        branch._require_push_to_upstream()
        return branch

    @property
    def upstream(self) -> str:
        return f"{self.remote}/{self.remote_ref.removeprefix('refs/heads/')}"

    def _require_push_to_upstream(self) -> None:
        """Raises InputError if a plain `git push` would not update the upstream branch."""
        name = self.name
        remote = _lookup("config", f"branch.{name}.pushRemote") or _lookup("config", "remote.pushDefault")
        remote = remote or self.remote
        if not {remote, self.remote} <= set(git("remote").split()):
            raise InputError(
                f"the branch {name} needs a named remote: run `git remote add NAME URL` and `git push -u NAME {name}`"
            )
        allows_other_name = _lookup("config", "push.default") in ("upstream", "tracking")
        if remote != self.remote or not (allows_other_name or self.remote_ref == f"refs/heads/{name}"):
            raise InputError(
                f"the branch {name} pulls from {self.upstream}, but `git push` would not push there: "
                f"run `git push -u {remote} {name}`"
            )
        for refspec in _lookup("config", "--get-all", f"remote.{remote}.push").split():
            source, _, destination = refspec.removeprefix("+").partition(":")
            if destination not in ("", source, self.remote_ref):
                raise InputError(f"git's remote.{remote}.push redirects pushes to {destination}: unset it to sync")

    def fetch(self) -> str:
        """Returns the newest upstream commit. Raises InputError for local commits, which a push would publish."""
        tracking = f"refs/remotes/{self.upstream}"  # without a refspec, a shallow clone fetches only its first branch
        problem = f"cannot fetch from {self.remote}: check its URL, your credentials, and that {self.upstream} exists"
        _transfer("fetch", "-q", self.remote, f"+{self.remote_ref}:{tracking}", problem=problem)
        if git("rev-list", f"{tracking}..HEAD"):
            raise InputError(f"the branch {self.name} has commits that are not pushed: push them first")
        return git("rev-parse", tracking)

    def push(self, commit: str, ref: str) -> None:
        if _lfs_files(git("diff", "--name-only", "--relative", f"{commit}^", commit).splitlines()):
            _transfer("lfs", "push", self.remote, commit)  # usually done by a hook
        _transfer("push", "-q", "--no-follow-tags", self.remote, f"{commit}:{ref}")

    def results_prefix(self, dataset: str) -> str:
        """Returns results/NAME, or another prefix if git would refuse that because of a branch such as `results`."""
        refs = f"{_transfer('ls-remote', '--heads', self.remote)} {git('for-each-ref')}".split()
        places = "refs/heads", f"refs/remotes/{self.remote}"
        is_taken = any(f"{place}/{name}" in refs for place in places for name in ("results", f"results/{dataset}"))
        return f"vid2vid-results/{dataset}" if is_taken else f"results/{dataset}"

    def fetch_results(self, prefix: str) -> list[str]:
        """Returns the commits of the remote's results branches, except branches that somebody has committed to."""
        tracking = f"refs/remotes/{self.remote}/{prefix}"
        refspec = f"+refs/heads/{prefix}/*:{tracking}/*"
        _transfer("fetch", "-q", "--prune", "--no-tags", self.remote, refspec)
        lines = git("for-each-ref", "--format=%(objectname) %(refname)", tracking).splitlines()
        return [commit for commit, ref in map(str.split, lines) if ref.endswith(results_branch(prefix, commit))]

    def delete_remote(self, name: str, commit: str) -> None:
        """Deletes a branch of the remote, if it still points to `commit`."""
        _transfer("push", "-q", "--no-follow-tags", f"--force-with-lease={name}:{commit}", "-d", self.remote, name)


def results_branch(prefix: str, commit: str) -> str:
    return f"{prefix}/{commit[:8]}"


def head() -> str:
    return git("rev-parse", "HEAD")


def read(commit: str, file: Path) -> str:
    """Returns the text of a file in a commit, also if Git LFS stores it."""
    return git("cat-file", "--filters", f"{commit}:{git('rev-parse', '--show-prefix')}{file}")


def differ(first: str, second: str, files: Iterable[object] = ()) -> bool:
    """Returns whether two commits differ in these files, by default in any."""
    return bool(git("diff", "--name-only", first, second, "--", *map(str, files)))


def require_committable(files: list[str]) -> None:
    """Raises InputError if a commit would leave out one of the files, or bypass Git LFS. They need not exist yet."""
    if ignored := _lookup("check-ignore", "--", *files).splitlines():
        rule = _lookup("check-ignore", "-v", "--", ignored[0]).partition("\t")[0]
        raise InputError(
            f"a synced run must commit {ignored[0]}, but git ignores it by the rule {rule}: "
            "remove the rule, or add an exception to the project's .gitignore"
        )
    if (in_lfs := _lfs_files(files)) and not _lookup("config", "filter.lfs.clean"):
        raise InputError(f"{in_lfs[0]} needs Git LFS: install it, and run `git lfs install` and `git lfs pull`")


def _lfs_files(files: list[str]) -> list[str]:
    lines = _lookup("check-attr", "filter", "--", *files).splitlines()
    return [line.partition(": ")[0] for line in lines if line.endswith(": lfs")]


def changed(patterns: Iterable[object]) -> list[str]:
    """Returns the files that match a pattern and differ from HEAD, also new ones."""
    specs = [f":(glob){pattern}" for pattern in patterns]
    tracked = git("diff", "-z", "--name-only", "--no-renames", "--relative", "HEAD", "--", *specs)
    untracked = git("ls-files", "-z", "--others", "--exclude-standard", "--", *specs)
    return sorted(set(f"{tracked}{untracked}".split("\0")) - {""})


def removed_links(folders: Iterable[Path]) -> list[str]:
    """Returns the symbolic links that HEAD has in these folders, but that are gone or have become folders."""
    entries = git("ls-tree", "-rz", "HEAD", "--", *map(str, folders)).split("\0")
    links = (Path(entry.partition("\t")[2]) for entry in entries if entry.startswith("120000"))
    return [str(link) for link in links if not (link.is_symlink() or link.is_file())]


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
    # To put a link back, git would delete the folder that has replaced it, with all its files.
    if files := [file for file in files if Path(file).is_symlink() or not Path(file).is_dir()]:
        git("restore", "--source=HEAD", "--staged", "--worktree", "--", *files)


def fast_forward(commit: str) -> None:
    problem = "the branch cannot be fast-forwarded"
    git("merge", "-q", "--ff-only", "--no-autostash", "--no-overwrite-ignore", commit, problem=problem)
