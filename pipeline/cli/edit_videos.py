"""The commands of the application that edits a video."""

from pipeline.cli.command import Commands, add_command, add_page_options

TITLE = "Edit a video"
RUN = "pipeline.applications:run_command"


def add_commands(commands: Commands) -> None:
    _add_edit(commands)
    _add_keys(commands)


def _add_edit(commands: Commands) -> None:
    edit = add_command(commands, "edit", RUN, "open a web page to paint, and remove, cut out, blur or colour things")
    edit.set_defaults(application="edit", hook="edit")
    edit.add_argument(
        "footage", metavar="VIDEO", help="a video, a folder of its frames, or the name of an edit to resume"
    )
    add_page_options(edit)


def _add_keys(commands: Commands) -> None:
    keys = add_command(commands, "keys", RUN, "list the keyframes of an edit, or write more frames to edit")
    keys.set_defaults(application="edit", hook="keys")
    keys.add_argument("dataset")
    keys.add_argument(
        "--add", type=int, default=0, metavar="N", help="write the N frames that the keyframes cover worst"
    )
    keys.add_argument(
        "--frame", dest="frames", type=int, action="append", default=[], metavar="NUMBER", help="write this frame"
    )
