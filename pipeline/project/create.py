"""Creates a project in the current folder: params.yaml, and what DVC needs."""

import errno
import os
import shutil
import subprocess
from pathlib import Path

from pipeline import params, paths
from pipeline.engine import versions
from pipeline.errors import InputError
from pipeline.io import git_ignore, outputs
from pipeline.io.images.files import IMAGES
from pipeline.io.video.files import COMMON, VIDEOS
from pipeline.params import defaults, yaml_file
from pipeline.params.file import load
from pipeline.project import edit_params, machine, stage_files
from pipeline.runtime import log

IGNORED_BY_GIT = (
    "/.prefect/",
    "/.store",
    "/dvc_plots/",
    "/reports/*.backends/",
    "/runs/",
    ".env",
    f"{outputs.UNFINISHED}*",
)
IGNORED_BY_DVC = ("/.prefect", "/.store", "/runs", f"{outputs.UNFINISHED}*")
NEEDS_COMMIT = Path(f"{outputs.UNFINISHED}repository")
"""Exists from before `git init` until after the first commit, so that an interrupted command can be repeated."""
DVC_CONFIG = (
    "[core]\n    analytics = false\n    autostage = false\n    check_update = false\n[cache]\n    type = "
    '"hardlink,symlink,copy"\n'
)
PREFECT_CONFIG = (
    "# Where `vid2vid server` answers. "
    'PREFECT_API_URL names another server.\n[api]\nurl = "http://127.0.0.1:4200/api"\n'
)

PARAMS_BEGINNING = """\
# The settings of this project: first what you have chosen, then the defaults, which your datasets can change.
# `vid2vid new` adds a dataset, and `vid2vid run NAME` trains a model on it.

datasets: {}

"""


def create_if_missing() -> None:
    """Creates what this folder lacks to be a project.

    It only adds to files that are there: lines to .gitignore, and top sections to params.yaml.
    """
    written = load(paths.PARAMS) if paths.PARAMS.exists() else None
    stages = paths.DVC_YAML.read_text(encoding="utf-8") if paths.DVC_YAML.exists() else ""
    is_complete = written and written.has_top_sections and (stages or not written.has_versions)  # a clone has none
    if is_complete and not NEEDS_COMMIT.exists():
        return
    if stages and stage_files.BEGINNING not in stages:
        raise InputError(f"{paths.DVC_YAML} belongs to another project: run the command in a folder without this file")
    if written:
        _add_top_sections(with_versions=stage_files.IN_CLONE not in stages)
    if not (written and stages) or NEEDS_COMMIT.exists():
        _create()


def _add_top_sections(*, with_versions: bool) -> None:
    new = edit_params.loads(new_params())
    with edit_params.editing() as content:
        absent = [name for name in new if name not in content and (with_versions or name != "versions")]
        content.update({name: new[name] for name in absent})
        if absent:
            content.yaml_set_comment_before_after_key(absent[0], before="\nThe defaults, which datasets can change.")
        for name in [name for name in new["machine"] if name not in content["machine"]]:  # DVC looks some up
            edit_params.put(content, ["machine", name], new["machine"][name])


def _create() -> None:
    has_git = shutil.which("git") is not None
    problem = _git("rev-parse", "--git-dir") if has_git else ""
    if "not a git repository" in problem:  # git also refuses repositories of other users
        NEEDS_COMMIT.touch()
    new_repository = has_git and NEEDS_COMMIT.exists()
    if new_repository and (problem := _git("init", "--quiet")):
        raise InputError(f"git cannot create a repository here: {problem}")
    dvc_config = DVC_CONFIG if has_git else DVC_CONFIG.replace("[core]\n", "[core]\n    no_scm = true\n")
    files = {
        ".dvc/config": dvc_config,
        ".dvc/.gitignore": "/config.local\n/tmp\n/cache\n",
        "prefect.toml": PREFECT_CONFIG,
    }
    write_ignore_rules()
    for name, text in (files | {str(paths.PARAMS): new_params()}).items():
        if not Path(name).exists():
            with outputs.replacing(Path(name)) as file:
                file.write_text(text, encoding="utf-8")
    stage_files.write()
    if new_repository and _git("rev-parse", "--verify", "HEAD"):
        own = [name for name in files if Path(name).read_bytes() == files[name].encode()]
        problem = _commit(
            [*map(str, (paths.PARAMS, paths.DVC_YAML, stage_files.PLOT_TEMPLATE)), ".gitignore", ".dvcignore", *own]
        )
    NEEDS_COMMIT.unlink(missing_ok=True)
    log.say(f"Created a project in {Path.cwd()}")
    if problem:
        log.warn(f"Only `dvc exp run` does not work yet, because it needs a commit. git says:\n{problem}")


def write_ignore_rules() -> None:
    add_lines(Path(".gitignore"), IGNORED_BY_GIT)
    add_lines(Path(".dvcignore"), IGNORED_BY_DVC)


def ignore_footage(source: params.Source) -> None:
    """Makes git ignore raw data in the project that neither git nor DVC tracks. `dvc add` still works on it."""
    named = params.raw_path(source), params.other_paths(source).get("truth")
    for path in (paths.normalized(paths.as_setting(path)) for path in named if path):
        listing = ["git", "--literal-pathspecs", "ls-files", "-z", "--others", "--exclude-standard", "-x*.dvc"]
        if not (path.is_relative_to(Path.cwd()) and shutil.which("git")):
            continue
        listed = os.fsdecode(subprocess.run([*listing, str(path)], capture_output=True).stdout).split("\0")
        untracked = [Path(name) for name in listed if name and Path(name).name != ".gitignore"]
        rule = git_ignore.rule(path.relative_to(Path.cwd()))
        if paths.DATA.absolute().is_relative_to(path):  # the folder also has files of the project
            suffixes = {file.suffix for file in untracked if file.suffix.lower() in (*IMAGES, *VIDEOS)}
            drawn = (f"!/{folder('*')}/**" for folder in (paths.keyframes, paths.own_labels, paths.things))
            if suffixes:
                suffixes |= {*COMMON, *map(str.upper, COMMON)}  # for videos that come later
                add_lines(Path(".gitignore"), (*(f"{rule}/**/*{suffix}" for suffix in sorted(suffixes)), *drawn))
        elif untracked:
            rules = (f"{rule}/**", f"!{rule}/**/", f"!{rule}/**/*.dvc") if path.is_dir() else (rule,)
            add_lines(Path(".gitignore"), rules)


def _commit(files: list[str]) -> str:
    """Commits these files. Returns why git has made no commit, or an empty string."""
    author = ["-c", "user.name=vid2vid", "-c", "user.email=vid2vid@localhost"]
    options = ["--quiet", "--no-verify", "--no-gpg-sign", "-m", "Create a vid2vid project"]
    return _git("add", *files) or _git(*author, "commit", *options)


def _git(*arguments: str) -> str:
    """Runs git. Returns its error message, or an empty string. Raises OSError if the disk is full."""
    english = {**os.environ, "LC_ALL": "C"}
    done = subprocess.run(["git", *arguments], capture_output=True, text=True, errors="replace", env=english)
    if done.returncode == 0:
        return ""
    for code in (errno.ENOSPC, errno.EDQUOT):
        if os.strerror(code) in done.stderr or "Out of diskspace" in done.stderr:
            raise OSError(code, os.strerror(code), ".git")
    return (done.stderr or done.stdout).strip() or f"git {arguments[0]} failed"


def new_params() -> str:
    """Returns the text of params.yaml for a new project. The catalog of examples stays in the package."""
    top = defaults.text(threads=machine.threads(), workers=machine.workers())
    comment = "# Versions of the stages, by which DVC knows what is out of date. `vid2vid update` raises them.\n"
    return PARAMS_BEGINNING + top + comment + yaml_file.dumps({"versions": versions.installed()})


def add_lines(path: Path, lines: tuple[str, ...]) -> None:
    old = path.read_text(encoding="utf-8") if path.exists() else ""
    missing = [line for line in lines if line not in old.splitlines()]
    if missing:
        with outputs.replacing(path) as new:
            new.write_text("\n".join([*old.splitlines(), *missing, ""]), encoding="utf-8")
