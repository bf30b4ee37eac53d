"""Environment variables of DVC, Prefect and the stages, and where a Prefect server is."""

import os
import sys
import tomllib
import urllib.request
from functools import reduce
from pathlib import Path
from typing import Any

from dotenv import dotenv_values

from flows import own_server
from pipeline import paths
from pipeline.errors import InputError, as_input_error
from pipeline.runtime.progress import notice
from pipeline.runtime.text import read_text

API_URL = "PREFECT_API_URL"
"""Address of the Prefect server. Empty: no server."""

DEFAULT_API_URL = "http://127.0.0.1:4200/api"
"""The address in prefect.toml and pyproject.toml. There, it stands for the project's own server, on any port."""

OWN_API_URL = "V2V_OWN_API_URL"
"""Is set if this process has the password of the project's own server, and names that server."""

REPORTS_URL = "V2V_REPORTS_URL"
"""Where `make server` serves reports/."""

SERVER_PASSWORD, CLIENT_PASSWORD = "PREFECT_SERVER_API_AUTH_STRING", "PREFECT_API_AUTH_STRING"
"""USER:PASSWORD, which the server requires, and which clients send."""

PROFILES = "PREFECT_PROFILES_PATH"

THIS_MACHINE = ("127.0.0.1", "localhost")

TAG = "vid2vid"
"""All flow runs have it. A server may also have those of other programs."""

QUIET = {
    "PREFECT_SERVER_ANALYTICS_ENABLED": "false",
    "PREFECT_SERVER_UI_SHOW_PROMOTIONAL_CONTENT": "false",
    "PREFECT_UI_API_URL": "/api",  # on the host that the browser has opened, which may not be this machine
    "PREFECT_SERVER_ALLOW_EPHEMERAL_MODE": "false",
    "PREFECT_CLI_PROMPT": "false",
    "PREFECT_SERVER_LOGS_STREAM_PUBLISHING_ENABLED": "true",  # for `prefect deployment run --watch`
    "PREFECT_SERVER_LOGS_STREAM_OUT_ENABLED": "true",
    "PREFECT_FLOWS_HEARTBEAT_FREQUENCY": "30",  # seconds; killed runs are detected by missing heartbeats
    "DO_NOT_TRACK": "1",
    "DVC_NO_ANALYTICS": "1",
    "ITERATIVE_DO_NOT_TRACK": "1",
}
"""Settings of Prefect and DVC, without telemetry, prompts and temporary servers."""


def disable_telemetry() -> None:
    """Applies QUIET to this process. Prefect reads its settings when it is imported."""
    os.environ.update({**_quiet(), **without_proxy()})


def _quiet() -> dict[str, str]:
    """Returns QUIET, with the values of .env and of the environment where these have one."""
    chosen = with_dotenv()
    return {name: default if (value := chosen.get(name)) is None else value for name, default in QUIET.items()}


def without_proxy() -> dict[str, str]:
    """Returns the variable that keeps requests to this machine away from a proxy. Empty if none is needed."""
    proxies = urllib.request.getproxies()
    if proxies.keys() <= {"no"} or urllib.request.proxy_bypass(THIS_MACHINE[0]):
        return {}
    return {"no_proxy": ",".join(filter(None, [proxies.get("no"), *THIS_MACHINE]))}


def variables(**more: str) -> dict[str, str]:
    """Returns the variables for a subprocess.

    These are the current ones, with this Python first on PATH, and without those of the current flow run.
    """
    # these describe the flow run
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("PREFECT__")}
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ.get('PATH', os.defpath)}"
    # Otherwise `python -m` would find a folder `models` or `pipeline` of the user's project instead of the installed
    # packages.
    safe_path = {} if Path.cwd() == paths.CHECKOUT else {"PYTHONSAFEPATH": "1"}
    return {**_quiet(), **inherited, "PATH": path, **safe_path, **without_proxy(), **more}


def api_urls() -> list[str]:
    """Returns the addresses in Prefect's settings, and then the default. Prefect uses the first."""
    return [*configured(API_URL, "api.url"), DEFAULT_API_URL]


def configured(variable: str, key: str) -> list[str]:
    """Returns the values of a Prefect setting in: environment or .env, prefect.toml, pyproject.toml, active profile.

    `key` is its name in the TOML files. Prefect is not asked itself, because it reads its settings only once, when it
    is imported, and that would add seconds to every stage.
    """
    variables = with_dotenv()
    try:
        profiles = _toml(profiles_path())
    except InputError as problem:  # Prefect, too, only warns
        notice(f"warning: {problem}")
        profiles = {}
    profile = profiles.get("profiles", {}).get(os.environ.get("PREFECT_PROFILE") or profiles.get("active"), {})
    files = _settings_files()
    in_files = [reduce(lambda table, name: (table or {}).get(name), key.split("."), file) for file in files]
    return [str(value) for value in (variables.get(variable), *in_files, profile.get(variable)) if value is not None]


def profiles_path() -> Path:
    """Returns the file that `prefect config set` writes."""
    home = Path(os.environ.get("PREFECT_HOME", "~/.prefect")).expanduser()
    places = [with_dotenv().get(PROFILES), *(file.get("profiles_path") for file in _settings_files())]
    return Path(next(filter(None, places), home / "profiles.toml"))


def _settings_files() -> list[Any]:
    return [_toml(Path("prefect.toml")), _toml(Path("pyproject.toml")).get("tool", {}).get("prefect", {})]


def with_dotenv() -> dict[str, str | None]:
    """Returns the variables of .env, overridden by those of the environment."""
    with as_input_error(".env: cannot be read as UTF-8 text"):
        return {**dotenv_values(".env"), **os.environ}


def _toml(path: Path) -> dict[str, Any]:
    with as_input_error(f"{path}: is no valid TOML file"):
        return tomllib.loads(read_text(path)) if path.is_file() else {}


def select_server() -> str:
    """Returns the address of the server that is to show a run, or an empty string.

    That is the one that the user has configured, or else the project's own while it runs. Only in that case, its
    address and its password enter the environment, from which Prefect reads them when it is imported.
    """
    url, own = api_urls()[0], own_server.variables()
    is_configured = url != DEFAULT_API_URL or API_URL in with_dotenv()
    if own and (not is_configured or url.rstrip("/") == own[API_URL]):
        os.environ.update(own, **{OWN_API_URL: own[API_URL]}, **without_proxy())
        return own[API_URL]
    return url if is_configured else ""
