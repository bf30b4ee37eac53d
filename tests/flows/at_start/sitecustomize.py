"""Python imports this at its start if the folder is on PYTHONPATH. So tests reach processes that others start.

TINY_STAGES   if set, a flow run has the stages of tiny_pipeline
NO_LOCKS_IN   a folder whose files cannot be locked, as on some network drives
"""

import errno
import fcntl
import os

if "TINY_STAGES" in os.environ and "PREFECT__FLOW_RUN_ID" in os.environ:
    import tests.flows.tiny_pipeline  # noqa: F401

if folder := os.environ.get("NO_LOCKS_IN"):
    import psutil

    flock = fcntl.flock

    def flock_elsewhere(file, operation):
        descriptor = file if isinstance(file, int) else file.fileno()
        if any(one.fd == descriptor and one.path.startswith(f"{folder}/") for one in psutil.Process().open_files()):
            raise OSError(errno.ENOLCK, "No locks available")
        flock(file, operation)

    fcntl.flock = flock_elsewhere
