"""`python -m docs.cli_table` writes reference/cli.md from the parser in pipeline/cli/.

argparse has no public way to list a parser's arguments, so this reads its private attributes.
"""

import re
from argparse import Action, ArgumentParser, HelpFormatter, _SubParsersAction
from collections.abc import Iterator
from pathlib import Path

from pipeline.cli.main import GROUPS

PAGE = Path(__file__).parent / "reference" / "cli.md"
INTRODUCTION = """\
<!-- Do not edit: `make docs-pages` writes this page from pipeline/cli/. -->

# All commands

This page lists every command and option, as `vid2vid COMMAND --help` does. Run them in the folder of
your [project](../guide/projects.md). In a log file, progress is a line every ten seconds, or every
`V2V_PROGRESS_SECONDS`."""


def page() -> str:
    blocks = [INTRODUCTION]
    for group in GROUPS:
        commands = ArgumentParser(prog="vid2vid").add_subparsers()
        group.add_commands(commands)
        blocks += [f"## {group.TITLE}", *_commands(commands)]
    return "\n\n".join(blocks) + "\n"


def _commands(commands: _SubParsersAction) -> Iterator[str]:
    """Yields the Markdown blocks of each command, followed by those of its subcommands."""
    for parser in commands.choices.values():
        yield f"### `{parser.prog}`"
        yield _markdown(f"{parser.description[0].upper()}{parser.description[1:]}.")
        nested = [action for action in parser._actions if isinstance(action, _SubParsersAction)]
        yield from _commands(nested[0]) if nested else _arguments(parser)


def _arguments(parser: ArgumentParser) -> Iterator[str]:
    positionals, options, *named_groups = parser._action_groups
    if actions := [action for action in positionals._group_actions + options._group_actions if action.dest != "help"]:
        yield _table(actions)
    for group in named_groups:
        yield f"**{group.title.capitalize()}.** {_markdown(group.description or '')}".strip()
        yield _table(group._group_actions)
    for exclusive in parser._mutually_exclusive_groups:
        names = ", ".join(f"`{(action.option_strings or [action.metavar])[0]}`" for action in exclusive._group_actions)
        yield f"Give {'exactly' if exclusive.required else 'at most'} one of {names}."


def _table(actions: list[Action]) -> str:
    return "\n".join(["| argument | meaning |", "|---|---|", *map(_row, actions)])


def _row(action: Action) -> str:
    values = HelpFormatter("")._format_args(action, action.dest.upper())
    if "|" in values:  # it would end the table's cell on GitHub
        values = "{" + values.replace("|", ",") + "}"
    usage = f"{', '.join(action.option_strings)} {values}".strip()
    required = " (required)" if action.required and action.option_strings else ""
    return f"| `{usage}`{required} | {_markdown((action.help or '') % vars(action))} |"


def _markdown(text: str) -> str:
    """Outside of backticks, formats options as code, links the manual's pages, and escapes Markdown."""
    parts = text.split("`")
    for index in range(0, len(parts), 2):
        part = re.sub(r"[*|]", r"\\\g<0>", parts[index]).replace("<", "&lt;")
        part = re.sub(r"--\w[\w-]*", r"`\g<0>`", part)
        parts[index] = re.sub(r"docs/([\w/-]+\.md(?:#[\w-]+)?)", r"[\g<0>](../\1)", part)
    return "`".join(parts)


if __name__ == "__main__":
    PAGE.write_text(page(), encoding="utf-8")
