"""Makes torch list a GPU."""

from unittest.mock import Mock

import torch

from pipeline.project import machine


def pretend_gpu(monkeypatch, capability, error):
    """torch lists the GPU. Computing on it raises `error`, if there is one."""
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: 1)
    monkeypatch.setattr(torch.cuda, "get_device_name", lambda _: "Tesla")
    monkeypatch.setattr(torch.cuda, "get_device_capability", lambda _: capability)
    monkeypatch.setattr(torch, "ones", Mock(side_effect=error and RuntimeError(error)))


def pretend_t4s(count, patch=setattr):
    """Makes `new` find GPUs that lack bfloat16."""
    patch(machine, "count_gpus", lambda: count)
    patch(torch.cuda, "is_bf16_supported", lambda including_emulation: including_emulation)
