from pathlib import Path

import pytest

from pipeline.engine.workers import pool


@pytest.mark.slow
def test_an_idle_worker_of_another_project_is_not_reused(tmp_path, monkeypatch):
    with pool.keeping_workers():
        for project in (tmp_path, tmp_path.parent):
            monkeypatch.chdir(project)
            with pool.borrowed_worker(None, (), is_reusable=True) as worker:
                assert worker.submit(Path.cwd).result() == project
