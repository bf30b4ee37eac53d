"""The first exchange between GPUs, with stand-ins for Accelerate and the other process."""

import os
import subprocess
import sys
from threading import Event
from unittest.mock import Mock

import pytest
import torch

from pipeline.errors import InputError
from pipeline.runtime import watchdog
from pipeline.training.devices import Devices
from tests.support.clone import free_port

REMEDY = "NCCL_P2P_DISABLE=1, and check that /dev/shm"


@pytest.fixture
def accelerator(monkeypatch):
    accelerator = Mock(device=torch.device("cpu"), reduce=lambda values, reduction: values)
    monkeypatch.setattr(os, "environ", {**os.environ, "RANK": "0", "WORLD_SIZE": "2", "LOCAL_WORLD_SIZE": "2"})
    monkeypatch.setattr("accelerate.Accelerator", lambda **_: accelerator)
    monkeypatch.setattr("pipeline.training.devices.distributed", Mock())
    return accelerator


def test_a_failed_exchange_names_its_cause_and_the_remedies(accelerator):
    cause = "Error while creating shared memory segment"
    accelerator.reduce = Mock(side_effect=torch.distributed.DistBackendError(f"NCCL error\nLast error:\n{cause}\n"))
    with pytest.raises(InputError, match=rf"has failed \({cause}\): .*{REMEDY}"):
        Devices("cuda")


@pytest.mark.parametrize(("stall_seconds", "num_messages"), [(1800, 1), (None, 0)])
def test_an_exchange_that_hangs_ends_the_process_unless_there_is_no_limit(
    accelerator, monkeypatch, stall_seconds, num_messages
):
    exited, messages = Event(), []
    monkeypatch.setattr(watchdog, "FIRST_EXCHANGE_SECONDS", 0)
    monkeypatch.setattr(watchdog, "REPORT_SECONDS", 0)
    monkeypatch.setattr(watchdog.Watchdog, "start", Mock())
    monkeypatch.setattr(os, "_exit", lambda _: exited.set())
    reported = Event()

    def hang(values, reduction):
        for event in (reported, exited):
            event.wait(60 if stall_seconds else 0.1)
        return values

    accelerator.reduce = hang
    with watchdog.watching(stall_seconds, lambda message: messages.append(message) or reported.set()):
        Devices("cuda")
    assert [REMEDY in message for message in messages] == [True] * num_messages
    assert exited.is_set() == bool(stall_seconds)


@pytest.mark.parametrize(("driver", "expected"), [("535.104.05", "1"), ("550.54.14", None)])
def test_rtx_40_cards_with_an_old_driver_do_without_peer_to_peer(accelerator, monkeypatch, driver, expected):
    monkeypatch.setattr("accelerate.utils.environment.get_gpu_info", lambda: (["NVIDIA GeForce RTX 4090"] * 2, 2))
    monkeypatch.setattr(subprocess, "check_output", lambda *_, **__: driver)
    Devices("cuda")
    assert [os.environ.get(name) for name in ("NCCL_P2P_DISABLE", "NCCL_IB_DISABLE")] == [expected] * 2


def test_a_further_process_does_not_repeat_the_random_numbers_of_another(accelerator):
    devices, of_first = Devices("cpu"), torch.manual_seed(1).get_state()
    devices.rank, own = 1, torch.manual_seed(2).get_state()
    devices.set_rng_states({"cpu": of_first[None]})
    assert torch.equal(torch.get_rng_state(), own)


STARTS = """
import os, time
import accelerate
from pipeline.runtime import watchdog
from pipeline.training import devices

watchdog.ARRIVAL_SECONDS, watchdog.REPORT_SECONDS = 8, 0.5
if os.environ["RANK"] == "1":
    devices.distributed.barrier = lambda **_: time.sleep(600)
with watchdog.watching(1800, lambda message: print(message, flush=True)):
    devices.Devices("cpu")
"""


@pytest.mark.slow
@pytest.mark.spawn
@pytest.mark.parametrize("ranks", ["0", "1", "01"], ids=["second is missing", "first is missing", "second hangs"])
def test_a_process_that_does_not_arrive_ends_the_others(ranks):
    shared = {"WORLD_SIZE": "2", "LOCAL_WORLD_SIZE": "2", "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(free_port())}
    variables = [{**os.environ, **shared, "RANK": rank, "LOCAL_RANK": rank} for rank in ranks]
    command = [sys.executable, "-c", STARTS]
    processes = [subprocess.Popen(command, env=own, stdout=subprocess.PIPE, text=True) for own in variables]
    printed = "".join(process.communicate()[0] for process in processes)
    assert {process.returncode for process in processes} == {1}
    assert "not all processes of the training have arrived after 8 s" in printed


def test_the_wait_for_a_later_training_has_no_limit_of_its_own(monkeypatch):
    monkeypatch.setattr(watchdog, "_watchdog", Mock())  # its heartbeats are relayed
    with watchdog.arrival():
        pass
    watchdog._watchdog.exit_unless.assert_not_called()
