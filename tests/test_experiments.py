"""DVC experiments, and recovery from wrong settings, on the data set `smoke`."""

import csv
from pathlib import Path

import pytest

from tests.clone import Clone

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]

STEPS, METRIC = "datasets.smoke.train.steps", "vid2vid.psnr"


def experiments(clone: Clone) -> dict[str, dict[str, str]]:
    """Returns the rows of `dvc exp show` by name."""
    printed = clone.run("dvc", "exp", "show", "--csv")
    return {
        row["Experiment"] or row["rev"]: row
        for row in csv.DictReader(printed[printed.index("Experiment,") :].splitlines())
    }


def check_typos(clone: Clone) -> None:
    """DVC deletes the outputs of a stage before it runs the stage, except trained networks.

    `dvc checkout` restores them.
    """
    params = clone.root / "params.yaml"
    correct = params.read_text()
    for section in ("train", "synthesize"):
        params.write_text(correct.replace(f"\n{section}:\n", f"\n{section}:\n  stpes: 3\n"))
        assert f"{section}.stpes" in clone.run("dvc", "repro", f"{section}@smoke", succeeds=False)
    assert (clone.root / "data/smoke/train/networks").is_dir()
    params.write_text(correct)
    clone.run("dvc", "checkout", "synthesize@smoke")
    assert "Data and pipelines are up to date" in clone.run("dvc", "repro", "report@smoke")


def test_typos_in_settings_lose_no_results_and_experiments_can_be_compared(tmp_path: Path) -> None:
    clone = Clone(tmp_path / "clone")
    for name, value in (("user.name", "Somebody"), ("user.email", "somebody@example.org")):
        clone.run("git", "config", name, value)
    clone.run("dvc", "repro", "report@smoke")
    check_typos(clone)
    clone.run("git", "add", "dvc.lock", "data")
    clone.run("git", "commit", "-q", "-m", "smoke")

    printed = clone.run("dvc", "exp", "run", "--name", "two", "-S", f"{STEPS}=2", "report@smoke")
    assert "Running stage 'train@smoke'" in printed and "Stage 'dataset@smoke' didn't change, skipping" in printed
    clone.run("git", "checkout", "-q", ".")
    clone.run("dvc", "checkout", "--with-deps", "report@smoke")
    printed = clone.run("dvc", "exp", "run", "--temp", "--name", "three", "-S", f"{STEPS}=3", "train@smoke")
    assert "train@smoke: 1 computed" in printed and clone.run("git", "status", "--short", "-uno") == ""

    rows = experiments(clone)
    assert [int(rows[name][STEPS]) for name in ("workspace", "two", "three")] == [4, 2, 3]
    assert float(rows["two"][METRIC]) != float(rows["workspace"][METRIC]) > 0
