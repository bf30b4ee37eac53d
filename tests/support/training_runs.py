"""Shortens, interrupts and compares training runs."""

from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from models import perceptual
from pipeline.training.trainer import Trainer


def short_perceptual_network() -> Any:
    """Uses only the first blocks of MobileNetV2. All of them take much longer than the tiny networks."""
    return mock.patch.object(perceptual, "MOBILENET_V2_LAYERS", (1, 2))


def files(folder: Path) -> dict[str, bytes]:
    return {
        path.relative_to(folder).as_posix(): path.read_bytes() for path in sorted(folder.rglob("*")) if path.is_file()
    }


def call_in_step(number: int, call: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """Calls `call` at the start of the step with this number."""
    step = Trainer.step

    def patched(self, step_input, *arguments):
        if step_input.step.number == number:
            call()
        return step(self, step_input, *arguments)

    monkeypatch.setattr(Trainer, "step", patched)
