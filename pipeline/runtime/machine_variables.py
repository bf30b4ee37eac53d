"""The environment variables that override the section `machine` of params.yaml, such as V2V_MACHINE_DEVICE."""

import os
from collections.abc import Iterator
from contextlib import contextmanager

PREFIX = "V2V_MACHINE_"
DEVICE_OPTION = "V2V_DEVICE_OPTION"
"""Holds the value of --device during a run, so that workers inherit it. It wins over V2V_MACHINE_DEVICE."""


def variable(setting: str) -> str:
    return PREFIX + setting.upper()


def read() -> dict[str, str]:
    """Returns the variables with their values. An empty variable counts as unset."""
    values = {name: value for name, value in sorted(os.environ.items()) if name.startswith(PREFIX) and value}
    if device := os.environ.get(DEVICE_OPTION):
        values[variable("device")] = device
    return values


def is_overridden(setting: str) -> bool:
    return variable(setting) in read()


def setting_name(setting: str) -> str:
    """Returns what a message should ask the user to change: the option, the variable, or the line of the file."""
    if setting == "device" and os.environ.get(DEVICE_OPTION):
        return "--device"
    return variable(setting) if is_overridden(setting) else f"machine.{setting} in params.yaml"


@contextmanager
def using_device(device: str | None) -> Iterator[None]:
    """Applies the value of --device during the block."""
    os.environ[DEVICE_OPTION] = device or ""
    try:
        yield
    finally:
        os.environ.pop(DEVICE_OPTION, None)
