"""The table of the options of `vid2vid new`."""

import shlex
from pkgutil import resolve_name

import pytest

from pipeline.__main__ import main
from pipeline.cli.main import build_parser
from pipeline.cli.new import OPTIONS
from pipeline.cli.new_command import format_command
from pipeline.tasks import TASKS


def test_the_table_names_only_known_groups_options_and_parsers():
    flags = {option.flag for option in OPTIONS}
    for option in OPTIONS:
        assert any(task.takes(option.group) for task in TASKS.values())
        assert {flag for conflict in option.conflicts for flag in conflict.flags + conflict.unless} <= flags
        assert not option.parse or callable(resolve_name(f"pipeline.project.{option.parse}"))


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ("--task face --cut-out a.png", "--cut-out only works with --task edit or person$"),
        ("--task edit --gpus 0", "--gpus only works with --task street, .* depth or pairs, or with --like$"),
        ("--like smoke --quick", "--quick only works with --task, or with --like cityscapes"),
        ("--task edges --footage *.mp4", "--footage needs a folder as PATH"),
        ("--task street --stills --fps 5", "--stills does not work with --frames-per-second: add --resolution"),
        ("--task street --stills --fps 5 --resolution low", "a.mp4: no such folder or file"),  # the options pass
    ],
)
def test_a_refusal_names_the_option(project, options, problem):
    with pytest.raises(SystemExit, match=problem):
        main(f"new a.mp4 --name x {options}".split())


def test_a_formatted_command_is_the_one_that_was_typed():
    typed = "vid2vid new 'my raw' --task street --name x --map 'a=*.npz' --map 'b=*.exr' --no-edges --quick --gpus 2"
    arguments = vars(build_parser().parse_args(shlex.split(typed)[1:]))
    assert format_command(**{dest: value for dest, value in arguments.items() if value is not None}) == typed
