"""Adds a command to the parser. Also has the options that several commands share."""

import argparse
from importlib import import_module
from typing import Any

from pipeline.runtime import allocator

type Commands = Any
"""What `ArgumentParser.add_subparsers` returns. Its class is private."""

PALETTE_HELP = (
    "what the ids of the label images mean: cityscapes, cityscapes_train, carla, camvid, ..., or a file; default: "
    "look at them"
)


def add_command(commands: Commands, name: str, function: str, help: str) -> argparse.ArgumentParser:
    """Adds a command that calls `module:function` with its arguments.

    The module is imported only then, because that can take seconds.
    """

    def run(**arguments: Any) -> int | None:
        module, called = function.split(":")
        with allocator.fast_imports():
            imported = import_module(module)
        status: int | None = getattr(imported, called)(**arguments)
        return status

    command: argparse.ArgumentParser = commands.add_parser(name, help=help, description=help)
    command.set_defaults(run=run)
    return command


def add_page_options(command: argparse.ArgumentParser) -> None:
    command.add_argument("--port", type=int, help="default: 4210, or any other if that is in use")
    command.add_argument(
        "--no-browser", dest="browser", action="store_false", help="only print the address of the page"
    )


def add_device_option(command: argparse.ArgumentParser) -> None:
    help_text = "compute on this device, for this command only; default: machine.device in params.yaml"
    command.add_argument("--device", choices=["cpu", "cuda"], help=help_text)
