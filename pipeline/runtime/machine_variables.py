"""The environment variables that override the section `machine` of params.yaml, such as V2V_MACHINE_DEVICE."""

import os

PREFIX = "V2V_MACHINE_"


def variable(setting: str) -> str:
    return PREFIX + setting.upper()


def read() -> dict[str, str]:
    """Returns the variables with their values. An empty variable counts as unset."""
    return {name: value for name, value in sorted(os.environ.items()) if name.startswith(PREFIX) and value}


def is_overridden(setting: str) -> bool:
    return variable(setting) in read()


def setting_name(setting: str) -> str:
    """Returns what a message should ask the user to change: the variable if it is set, or else the line of the file."""
    return variable(setting) if is_overridden(setting) else f"machine.{setting} in params.yaml"
