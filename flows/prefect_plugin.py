"""A plugin of Prefect, which logs the `prefect` command in to the project's own server.

A password in .env or in a profile would go to any server that the user selects, and would replace an API key.
"""

import sys
from pathlib import Path

from prefect.plugins import register_hook

from flows import environment

SWITCH_SERVERS = ("-p", "cloud", "profile", "profiles", "transfer")
"""Commands that contact the server of a profile. `-p` is short for `--profile` only before the command."""


@register_hook
def setup_environment(*, ctx: object) -> None:
    """Leaves out other programs that import Prefect, because they may switch to another server later."""
    is_prefect = any(Path(word).name == "prefect" for word in sys.orig_argv[:3])
    has_profile = any(word.startswith("--profile") for word in sys.argv)
    command = next((word for word in sys.argv[1:] if not word.startswith("--")), "")
    if is_prefect and not has_profile and command not in SWITCH_SERVERS:
        environment.select_server()  # returns nothing, because `prefect plugins diagnose` would print the password
