"""The recorder writes the dvc.lock that DVC itself would write."""

from pathlib import Path

import pytest
from dvc.dvcfile import Lockfile

from flows.dvc_records import Recorder
from pipeline.engine.targets import Target
from tests.flows.tiny_project import DATASET
from tests.support.stored_projects import REFINED

pytestmark = pytest.mark.slow

STORED = (REFINED.folder / "dvc.lock").read_text().partition("  optical_flow@")[0]
ANCHORS = "  a:\n    cmd: &id001\n    - echo\n  b:\n    cmd: *id001\n"


@pytest.mark.parametrize(
    "before",
    ["schema: '2.0'\nstages: {}\n", STORED, STORED + ANCHORS, f"# a comment\n{STORED}", STORED.replace("\n", "\r\n")],
    ids=["empty", "stored", "anchors", "comment", "CRLF"],
)
def test_the_lock_file_is_that_of_dvc_after_every_stage(project, monkeypatch, before):
    monkeypatch.chdir(project.root)
    ours, theirs = Path("dvc.lock"), Path("expected.lock").absolute()
    for file in (ours, theirs):
        file.write_text(before)
    recorder = Recorder()
    for number, stage in enumerate(["clips", "segmentation", "clips"]):
        target = Target(stage, DATASET)
        with recorder.recording(target):
            target.folder.mkdir(parents=True, exist_ok=True)
            (target.folder / str(number)).write_text("result")
        Lockfile(recorder._repo, str(theirs)).dump_stages(recorder._unwritten)
        recorder.write()
        assert ours.read_bytes() == theirs.read_bytes()
    assert Recorder().is_recorded(target)
