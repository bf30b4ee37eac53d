from pathlib import Path

import pytest

from flows.last_run import LastRun
from pipeline import paths
from tests.conftest import PARAMS_TEXT, change_params

FILES = ["params.yaml", "dvc.yaml", "data/smoke.files.csv", "data/smoke/clips/one/frames.zip", "own.py"]
UNKNOWN_TO_DVC = ["mine.py", "net.pt"]


@pytest.fixture
def running(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("data/smoke/clips/one").mkdir(parents=True)
    for file in (*FILES, *UNKNOWN_TO_DVC):
        Path(file).write_text("1")
    paths.PARAMS.write_text(PARAMS_TEXT)
    change_params(
        paths.PARAMS, {"datasets": {"smoke": {"edges": {"backend": "mine.py", "options": {"weights": "net.pt"}}}}}
    )
    Path("dvc.lock").write_text("stages: {clips@smoke: {deps: [{path: own.py}], outs: [{path: data/smoke/clips}]}}")
    return LastRun("clips@smoke", ["smoke"])


@pytest.mark.parametrize("change", [Path.unlink, lambda file: file.write_text("22")], ids=["removed", "edited"])
@pytest.mark.parametrize("file", [*FILES[1:], *UNKNOWN_TO_DVC, "dvc.lock"])
def test_dvc_is_asked_after_any_change(running, file, change):
    running.remember()
    assert LastRun("clips@smoke", ["smoke"]).is_current() and not LastRun("report@smoke", ["smoke"]).is_current()
    change(Path(file))
    assert not LastRun("clips@smoke", ["smoke"]).is_current()


@pytest.mark.parametrize("when", ["during the run", "after it"])
@pytest.mark.parametrize("file", ["params.yaml", *UNKNOWN_TO_DVC])
def test_edited_settings_code_and_weights_are_not_taken_for_done(running, file, when):
    running.remember()
    with Path(file).open("a") as edited:
        edited.write("# a comment\n")
    if when == "during the run":
        running.remember()
    assert not LastRun("clips@smoke", ["smoke"]).is_current()
