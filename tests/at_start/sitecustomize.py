"""Python imports this at its start if the folder is on PYTHONPATH. So tests reach processes that others start.

TINY_STAGES   if set, a flow run has the stages of tiny_pipeline
NO_LOCKS_IN   a folder whose files cannot be locked, as on some network drives
PART_FRAMES   the length of the parts into which workers divide a video
LISTED_T4S    the number of GPUs that a worker finds when it adds a dataset
FORK_SERVER   see fork_server.py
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


def apply_variables():
    if "TINY_STAGES" in os.environ and "PREFECT__FLOW_RUN_ID" in os.environ:
        import tests.flows.tiny_pipeline  # noqa: F401
    if "PART_FRAMES" in os.environ and "--multiprocessing-fork" in sys.argv:
        from pipeline.preprocessing.clips import parts

        parts.PART_FRAMES = int(os.environ["PART_FRAMES"])
    if "LISTED_T4S" in os.environ and "--multiprocessing-fork" in sys.argv:
        from tests.support.listed_gpu import pretend_t4s

        pretend_t4s(int(os.environ["LISTED_T4S"]))
    if "NO_LOCKS_IN" in os.environ:
        fcntl.flock = flock_elsewhere


def flock_elsewhere(file, operation, flock=fcntl.flock):
    import psutil

    descriptor = file if isinstance(file, int) else file.fileno()
    files = psutil.Process(os.getpid()).open_files()
    if any(one.fd == descriptor and one.path.startswith(f"{os.environ['NO_LOCKS_IN']}/") for one in files):
        raise OSError(errno.ENOLCK, "No locks available")
    flock(file, operation)


if os.environ.get("FORK_SERVER"):
    import fork_server

    try:
        fork_server.hand_over()
    except OSError as error:  # Python would only print it, and continue without the rest of this file
        sys.exit(f"the fork server has failed: {error}")
apply_variables()
