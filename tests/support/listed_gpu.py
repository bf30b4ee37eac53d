"""Makes torch list a GPU."""

from unittest.mock import Mock

import torch


def pretend_gpu(monkeypatch, capability, error):
    """torch lists the GPU. Computing on it raises `error`, if there is one."""
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: 1)
    monkeypatch.setattr(torch.cuda, "get_device_name", lambda _: "Tesla")
    monkeypatch.setattr(torch.cuda, "get_device_capability", lambda _: capability)
    monkeypatch.setattr(torch, "ones", Mock(side_effect=error and RuntimeError(error)))
