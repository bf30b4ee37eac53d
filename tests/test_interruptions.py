"""A command that is killed, interrupted or out of disk space can be repeated, and git stages none of its footage."""

import os
import random
import re
import resource
import shutil
import signal
import sys
from collections.abc import Callable
from contextlib import chdir
from functools import cache, partial
from itertools import count
from pathlib import Path

import pytest
from dvc.repo import Repo

from pipeline import paths
from pipeline.cli.main import main
from pipeline.io import outputs, video
from pipeline.io.store import Store
from pipeline.project import create
from tests.conftest import IN_PROCESS, change_params
from tests.support.square import FILMED
from tests.support.stored_projects import BASE, DRIVE, as_released, open_copy  # noqa: F401
from tests.support.teams import sh

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")]

SEED = int(os.environ.get("KILL_SEED", "0"))
COMMIT = "git -c user.name=a -c user.email=a@localhost commit -qm results"
COMMANDS = {
    "new ../a.mp4 --task edit --edited ../keys --name x --quick": ("empty", 3),
    "new a.mp4 --like base --name x": ("finished", 1),
    "export base model": ("exported", 3),
    "store prune": ("abandoned", 3),
    "update": ("earlier", 1),
    "export-dataset base out --split test --videos": ("finished", 1),
    "get-dataset . base --out data/got": ("finished", 1),
    "compare base HEAD --out out": ("finished", 1),
    "synthesize --model base --video a.mp4 --out out.mp4 --lossless out": ("finished", 1),
    "score a.mp4 a.mp4 --only psnr --out out": ("finished", 1),
    "study make one other --out out": ("finished", 1),
    "grid a.mp4 --columns 1 --out out.gif": ("finished", 1),
}
"""The project that each command begins with, and how often it is killed."""
OPERATIONS = ("os.rename", "os.remove", "os.link", "os.symlink", "subprocess.Popen")
UNCOMPARED = re.compile(r"^(\.git|\.dvc/tmp|\.store/(locks|scans|projects/own/outputs)|runs)/|\.unfinished|\.tmp$")


@pytest.fixture(scope="module")
def projects(tmp_path_factory):
    root = tmp_path_factory.mktemp("projects")
    for name in ("empty", "earlier", "finished", "keys"):
        (root / name).mkdir()
    video.write_mp4(root / "a.mp4", FILMED, "25/1", 18)
    sh(root, "ffmpeg -v error -i a.mp4 -vf negate -frames:v 1 keys/frame_0000.png")
    for name in ("earlier", "finished"):
        with chdir(root / name):
            create.create_if_missing()
            open_copy(BASE if name == "finished" else DRIVE, updated=name == "finished")
            change_params(paths.PARAMS, {"machine": IN_PROCESS})
    with chdir(root / "finished"):
        for name in ("a.mp4", "one/a.mp4", "other/a.mp4"):
            Path(name).parent.mkdir(exist_ok=True)
            shutil.copyfile(next(Path("data/base/synthesize").glob("*/video.mp4")), name)
        with Repo() as repository:
            repository.commit("report@base", force=True, with_deps=True)
        sh(Path(), "git add .", COMMIT)
    with chdir(shutil.copytree(root / "finished", root / "abandoned", symlinks=True)):
        for number in range(5):
            with Store(paths.store()).writing(f"{number:064x}") as result:
                (result / "frames.zip").write_text("unused")
    shutil.copytree(root / "finished", root / "exported", symlinks=True)
    shutil.copytree(BASE.folder / "exported", root / "exported/model")
    return root


@pytest.fixture
def enter_copy(projects, tmp_path, monkeypatch):
    """Makes a fresh copy of a project the working directory, always at the same path."""
    monkeypatch.setenv("PREFECT_API_URL", "")
    shutil.copy(projects / "a.mp4", tmp_path)
    shutil.copytree(projects / "keys", tmp_path / "keys")

    def enter(name: str) -> None:
        monkeypatch.chdir(tmp_path)
        shutil.rmtree("project", ignore_errors=True)
        monkeypatch.chdir(shutil.copytree(projects / name, tmp_path / "project", symlinks=True))

    return enter


listeners: list[Callable[[], object]] = []
"""Each is called before every operation that changes a file, or starts a program."""


def _audit(event: str, arguments: tuple) -> None:
    if listeners and (event in OPERATIONS or (event == "open" and arguments[2] & (os.O_WRONLY | os.O_RDWR))):
        listeners[0]()


@cache
def listen() -> None:
    sys.addaudithook(_audit)


def count_operations(action: Callable[[], object]) -> int:
    listen()
    listeners.append(partial(next, operations := count()))
    try:
        action()
    finally:
        listeners.clear()
    return next(operations)


def in_child(action: Callable[[], object], stop_at: int = 0, number: int = signal.SIGKILL) -> bool:
    """Runs the action in a process that gets a signal before its operation `stop_at`. Returns whether it finished."""
    listen()
    if not (child := os.fork()):
        operations = count(1)
        try:
            signal.signal(signal.SIGINT, signal.default_int_handler)
            listeners.append(lambda: next(operations) == stop_at and signal.raise_signal(number))
            action()
            os._exit(0)
        finally:
            os._exit(1)
    return os.waitpid(child, 0)[1] == 0


def contents() -> dict[str, bytes]:
    files = (file for file in Path().rglob("*") if file.is_file() and not UNCOMPARED.search(str(file)))
    return {str(file): file.read_bytes() for file in files}


def staged() -> list[str]:
    return sh(Path(), "git add --dry-run .").splitlines()


@pytest.mark.parametrize("command", COMMANDS)
def test_a_killed_command_can_be_repeated(enter_copy, command):
    (project, num_kills), arguments, chance = COMMANDS[command], command.split(), random.Random(f"{SEED} {command}")
    enter_copy(project)
    num_operations = count_operations(lambda: main(arguments))
    expected, expected_in_git = contents(), staged()
    if arguments[0] not in ("new", "update", "get-dataset"):
        assert not expected_in_git
    for stop_at in chance.sample(range(1, num_operations + 1), num_kills):
        enter_copy(project)
        number = chance.choice([signal.SIGKILL, signal.SIGKILL, signal.SIGINT])
        in_child(lambda: main(arguments), stop_at, number)
        try:
            main(arguments)
        except SystemExit as refusal:  # the first command may have finished its work
            assert "exists already" in str(refusal)
        found = contents()
        assert [name for name in found | expected if found.get(name) != expected.get(name)] == [], (stop_at, number)
        assert staged() == expected_in_git
    sh(Path(), "git rev-parse HEAD")


def test_a_kill_at_any_step_of_replacing_a_folder_loses_no_file(project):
    def write(text: str, names: list[str]) -> None:
        def earlier(out: Path) -> list[str] | None:
            return ["marker", "a/old", "a/new"] if (out / "marker").is_file() else None

        with outputs.writing_folder(Path("out"), earlier) as new:
            (new / "a").mkdir(parents=True)
            for name in names:
                (new / name).write_text(text)

    for stop_at in count(1):
        shutil.rmtree("out", ignore_errors=True)
        write("first", ["marker", "a/old"])
        Path("out/a/notes").write_text("mine")
        if in_child(lambda: write("second", ["marker", "a/new"]), stop_at):
            break
        write("third", ["marker", "a/new"])
        assert contents() == {"out/marker": b"third", "out/a/new": b"third", "out/a/notes": b"mine"}
        assert sorted(os.listdir("out")) == ["a", "marker"]
    assert stop_at > 6


@pytest.mark.parametrize(
    ("command", "most_bytes"),
    [(next(iter(COMMANDS)), 8000), ("export base model", 20_000)],
)
def test_a_full_disk_gets_one_sentence_and_the_command_can_be_repeated(enter_copy, tmp_path, command, most_bytes):
    def run_on_small_disk() -> None:
        limits = resource.getrlimit(resource.RLIMIT_FSIZE)
        resource.setrlimit(resource.RLIMIT_FSIZE, (most_bytes, limits[1]))
        sys.stdout = sys.stderr = Path(os.devnull).open("w")  # noqa: SIM115
        try:
            main(command.split())
        except SystemExit as stop:
            resource.setrlimit(resource.RLIMIT_FSIZE, limits)
            (tmp_path / "message").write_text(str(stop))

    enter_copy("empty" if command.startswith("new") else "finished")
    in_child(run_on_small_disk)
    (message,) = (tmp_path / "message").read_text().splitlines()
    assert message.startswith("error: ") and "File too large" in message
    main(command.split())
    assert "params.yaml" in sh(Path(), "git ls-tree --name-only HEAD").split()


def test_a_first_commit_that_fails_on_a_full_disk_is_made_by_the_next_command(project, tmp_path_factory, monkeypatch):
    git = tmp_path_factory.mktemp("bin") / "git"
    full = "echo 'fatal: unable to write loose object file: No space left on device' >&2; exit 128"
    git.write_text(f'#!/bin/sh\nif [ "$1" = add ]; then {full}; fi\nexec {shutil.which("git")} "$@"\n')
    git.chmod(0o755)
    with monkeypatch.context() as patched, pytest.raises(SystemExit, match="^error: .git: No space left on device"):
        patched.setenv("PATH", str(git.parent), prepend=os.pathsep)
        main(["new", "--like", "smoke"])
    create.create_if_missing()
    assert not sh(Path(), "git status --porcelain")


def test_git_and_dvc_ignore_what_a_kill_leaves(enter_copy):
    enter_copy("finished")
    Path(".unfinished-1").mkdir()
    shutil.copy(paths.DVC_YAML, ".unfinished-1")
    with Repo() as repository:
        assert {stage.relpath for stage in repository.index.stages} <= {"dvc.yaml", "tables/dvc.yaml"}
    assert not staged()


def test_git_stages_the_files_of_the_user_in_an_output_folder(enter_copy):
    enter_copy("finished")
    Path("paper/media").mkdir(parents=True)
    Path("paper/media/talk.mp4").write_text("mine")
    main(["compare", "base", "HEAD", "--out", "paper"])
    assert len([*Path("paper/media").iterdir()]) > 1 and staged() == ["add 'paper/media/talk.mp4'"]
