"""Runs the stages with DVC and Prefect: `vid2vid run`, the deployments and the server. Begin with run.py."""

import getpass
import os

try:
    getpass.getuser()
except KeyError, OSError:  # DVC needs a user name, but a container's user id may have none
    os.environ["USER"] = str(os.getuid())
