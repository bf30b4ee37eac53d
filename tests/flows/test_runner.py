"""The runner, without processes."""

import asyncio
from datetime import UTC, datetime
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock, call
from uuid import uuid4

import pytest
from prefect.runner._process_manager import ProcessManager

from flows import run_queue
from flows.runner import ProjectRunner
from pipeline.runtime import torchrun


@pytest.fixture
def runner(tmp_path, monkeypatch):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    monkeypatch.setattr(run_queue, "has_ticket", lambda _: False)
    monkeypatch.setattr("flows.attempts.show_start", Mock())
    runner = ProjectRunner(query_seconds=1)
    runner._end_pauses = AsyncMock()
    runner._process_manager = SimpleNamespace(_process_map={})
    return runner


def scheduled(second, dataset="mine", **parameters):
    time = datetime.fromtimestamp(second, UTC)
    return SimpleNamespace(id=uuid4(), next_scheduled_start_time=time, parameters={"dataset": dataset, **parameters})


def test_a_run_that_an_outage_leaves_scheduled_is_not_overtaken(runner):
    first, second, dry, other = scheduled(1), scheduled(2), scheduled(3, dry=True), scheduled(4, "other")
    get_runs = AsyncMock(return_value=[second, first, dry, other])

    async def submit_in_vain(run):
        assert await runner._poll(get_runs) == [dry, other]

    async def poll_and_submit():
        for _ in range(2):
            assert await runner._poll(get_runs) == [first, dry, other]
            await runner._submit(submit_in_vain, first)
            while runner._starting:
                await asyncio.sleep(0)
        await runner.stop_runs()
        assert await runner._poll(get_runs) == []

    asyncio.run(poll_and_submit())


def test_a_run_that_is_starting_during_the_stop_is_signalled(runner, capsys):
    processes, process = runner._process_manager._process_map, Mock()
    process.graceful_kill.side_effect = processes.clear

    async def stop_while_submitting():
        is_submitting = asyncio.Event()

        async def submit(run):
            is_submitting.set()
            while not runner.stopping:
                await asyncio.sleep(0)
            processes[run.id] = process

        submitting = asyncio.create_task(runner._submit(submit, scheduled(1)))
        await is_submitting.wait()
        await runner.stop_runs()
        await submitting

    asyncio.run(stop_while_submitting())
    assert process.mock_calls == [call.graceful_kill()]
    assert "Cancelling the runs" in capsys.readouterr().out


def test_runs_that_outlast_the_stop_are_killed_without_the_api(runner, monkeypatch):
    clock = iter([0, 0, 60, 121])
    monkeypatch.setattr(run_queue, "has_ticket", lambda _: True)
    monkeypatch.setattr("flows.runner.time", SimpleNamespace(monotonic=lambda: next(clock)))
    runs = Mock()
    runner._process_manager._process_map |= {"running": runs.running, "waiting": runs.waiting}
    asyncio.run(runner.stop_runs())
    assert runs.mock_calls == [
        call.waiting.graceful_kill(),
        call.running.graceful_kill(),
        call.running.hard_kill(),
        call.waiting.hard_kill(),
    ]
    assert not runner._process_manager._process_map  # Prefect would ask the API about each


def test_runs_that_have_saved_get_only_seconds_to_report_their_end(runner, monkeypatch):
    clock = iter([0, 0, 1, 12])
    monkeypatch.setattr("flows.runner.time", SimpleNamespace(monotonic=lambda: next(clock)))
    runner._process_manager._process_map["saved"] = process = Mock()
    assert asyncio.run(runner.stop_runs()) == ["saved"]
    assert process.mock_calls == [call.graceful_kill(), call.hard_kill()]


@pytest.mark.server
def test_a_cancelled_run_has_time_to_save_although_another_user_has_prefects_folder(server, tmp_path, monkeypatch):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    (tmp_path / "runner_storage").touch()  # no folder can be made in it, as in one of another user
    monkeypatch.setattr(ProcessManager, "kill", kill := AsyncMock())

    async def cancel():
        async with ProjectRunner(query_seconds=1) as runner:
            await runner._cancellation_manager._process_manager.kill("run", grace_seconds=30)

    asyncio.run(cancel())
    assert kill.await_args.args[1] > torchrun.SAVE_SECONDS
