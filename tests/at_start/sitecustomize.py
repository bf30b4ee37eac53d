"""Python imports this at its start if the folder is on PYTHONPATH. So tests reach processes that others start.

TINY_STAGES   if set, a flow run has the stages of tiny_pipeline
NO_LOCKS_IN   a folder whose files cannot be locked, as on some network drives
"""

import atexit
import errno
import fcntl
import gc
import os
import sys

# Imports leave little garbage, but the search for it takes a quarter of a short process, also at its exit.
gc.set_threshold(100_000)
atexit.register(lambda: "triton" in sys.modules or gc.freeze())  # triton warns about objects that are left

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
