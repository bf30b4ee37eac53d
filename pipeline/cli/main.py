"""Parses the command line, runs the command, and turns errors into messages and an exit status."""

import argparse
import os
import sys
from functools import cache

from pipeline.cli import compare_videos, demos, edit_videos, manage_project, run_pipeline, share_datasets, use_models
from pipeline.errors import InputError, storage_problem
from pipeline.runtime import stop_signals

DESCRIPTION = """\
From raw video to a trained, evaluated vid2vid model in one reproducible pipeline.

  vid2vid run smoke          run a tiny example up to its report; an empty folder becomes a project
  vid2vid run smoke --dry    tell what a run would compute, and why
  vid2vid new --help         add your own footage"""

GROUPS = (run_pipeline, share_datasets, use_models, compare_videos, edit_videos, demos, manage_project)
"""Each has a `TITLE` and a function `add_commands`. `--help` lists them in this order."""


def main(arguments: list[str] | None = None) -> None:
    """Runs a command. `arguments` are those of the command line by default."""
    if sys.platform == "win32":
        sys.exit("error: vid2vid runs on Linux and macOS; on Windows, install it in WSL")
    # Threads wait by keeping a core busy.
    # If they do that for long, training takes several times as long beside another busy program.
    os.environ.setdefault("GOMP_SPINCOUNT", "20000")
    options = vars(build_parser().parse_args(arguments))
    run = options.pop("run")
    stop_signals.wake_main_thread_on_signals()
    try:
        status = run(**options)
        sys.stdout.flush()
    except InputError as error:
        sys.exit(f"error: {error}")
    except BrokenPipeError:  # the reader has seen enough: `vid2vid catalog | head`
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())  # Python writes the rest at its end
        sys.exit(1)
    except OSError as error:
        if problem := storage_problem(error):
            sys.exit(f"error: {problem}")
        raise
    except KeyboardInterrupt:
        sys.exit(130)
    if status:
        sys.exit(status)


class _PrintVersion(argparse.Action):
    def __call__(self, parser: argparse.ArgumentParser, *_: object, **__: object) -> None:
        from importlib.metadata import version  # slow to import, and `--help` does not need it

        print(parser.prog, version("vid2vid-pipeline"))
        parser.exit()


@cache
def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="vid2vid",
        usage="%(prog)s COMMAND ...",
        description=DESCRIPTION,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--version", action=_PrintVersion, nargs=0, default=argparse.SUPPRESS, help="show the version")
    commands = parser.add_subparsers(required=True, metavar="COMMAND", prog="vid2vid", help=argparse.SUPPRESS)
    sections = []
    for group in GROUPS:
        num_earlier = len(commands.choices)
        group.add_commands(commands)
        added = list(commands.choices.items())[num_earlier:]
        lines = [f"  {name:16}{command.description}" for name, command in added]
        sections.append("\n".join([f"{group.TITLE}:", *lines]))
    parser.epilog = "\n\n".join([*sections, "`vid2vid COMMAND --help` shows its options."])
    return parser
