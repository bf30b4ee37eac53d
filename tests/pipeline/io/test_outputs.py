import os
import signal
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest

from pipeline.errors import InputError
from pipeline.io import outputs
from pipeline.io.video.destination import require_writable


@pytest.fixture(autouse=True)
def old(project: Path) -> Path:
    """An older file, which is also an input under other names."""
    path = project / "old.mp4"
    path.write_text("old")
    (project / "link.mp4").symlink_to(path)
    (project / "hard.mp4").hardlink_to(path)
    (project / "folder").mkdir()
    return path


@pytest.mark.parametrize("out", ["old.mp4", "folder/../old.mp4", "link.mp4", "hard.mp4"])
@pytest.mark.parametrize("one", ["old.mp4", "link.mp4"])
def test_an_input_is_never_replaced(old, out, one):
    with pytest.raises(InputError, match=rf"--out: {out} would replace {one}, which is needed"):
        require_writable("--out", Path(out), (".mp4",), [Path("missing.mp4"), Path(one)])


@pytest.mark.parametrize(
    ("out", "problem"),
    [("a.gif", "must end in .mp4"), ("no/a.mp4", "a file in an existing folder"), ("folder", "a file in an")],
)
def test_bad_names_are_refused(out, problem):
    with pytest.raises(InputError, match=problem):
        require_writable("--out", Path(out), (".mp4",), [])


def test_a_file_is_replaced_when_the_new_one_is_finished(old):
    with outputs.replacing(Path("link.mp4")) as unfinished:
        unfinished.write_text("new")
        assert old.read_text() == "old"
    assert (old.read_text(), Path("hard.mp4").read_text(), Path("link.mp4").is_symlink()) == ("new", "old", True)


@pytest.fixture
def default_signals() -> Iterator[None]:
    """Processes that a script starts in the background ignore some signals."""
    defaults = {
        signal.SIGTERM: signal.SIG_DFL,
        signal.SIGHUP: signal.SIG_DFL,
        signal.SIGINT: signal.default_int_handler,
    }
    before = {number: signal.signal(number, handler) for number, handler in defaults.items()}
    yield
    for number, handler in before.items():
        signal.signal(number, handler)


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP, signal.SIGINT])
def test_a_stopped_command_leaves_nothing_behind(old, number, default_signals):
    before = sorted(Path().rglob("*"))
    with (
        pytest.raises((SystemExit, KeyboardInterrupt)),
        outputs.clean_up_on_signals(),
        outputs.replacing(old) as file,
        outputs.replacing(Path("results")) as folder,
    ):
        file.write_text("half")
        folder.mkdir()
        (folder / "0.png").write_text("half")
        os.kill(os.getpid(), number)
    assert old.read_text() == "old"
    assert sorted(Path().rglob("*")) == before
    assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL


def test_a_link_into_a_cache_is_replaced_and_not_written_through(tmp_path):
    cached, key = tmp_path / "3f9a", tmp_path / "key.png"
    cached.write_text("old")
    cached.chmod(0o444)
    key.symlink_to(cached)
    with outputs.replacing(key) as new:
        new.write_text("new")
    assert (cached.read_text(), key.read_text()) == ("old", "new")


@pytest.mark.parametrize("failing", ["os.fsync", "pathlib.Path.replace"])
def test_a_folder_stays_if_its_replacement_fails_at_the_end(tmp_path, monkeypatch, failing):
    (tmp_path / "out/old").mkdir(parents=True)
    monkeypatch.setattr(failing, Mock(side_effect=OSError("the disk is full")))
    with pytest.raises(OSError, match="full"), outputs.replacing(tmp_path / "out") as new:
        new.mkdir()
    assert (tmp_path / "out/old").is_dir() and not any(tmp_path.glob(f"{outputs.UNFINISHED}*"))
