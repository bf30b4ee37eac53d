"""Runs the commands and workers of the slow tests in forks of a process that has already imported the libraries.

Imports take most of their time. So a new process passes its arguments, environment and open files to this server,
and then acts as a proxy: it forwards signals to the fork, and exits with the fork's status.

Most of `pipeline` is preloaded, too. A program that would import another copy of it, as in a clone, imports it anew.
The fork is not a child of the caller. Tests of signals, process trees and imports opt out, with the marker `spawn`.
"""

import atexit
import fcntl
import gc
import marshal
import os
import runpy
import signal
import socket
import sys
import threading
import warnings
from contextlib import suppress
from importlib import import_module
from importlib.machinery import PathFinder

ADDRESS = "FORK_SERVER"
"""The environment variable with the path of the server's socket. If it is empty, processes start as usual."""
PRELOADED = (
    *("accelerate", "av", "cv2", "dvc.cli.parser", "dvc.repo", "dvc.repo.index", "dvc.stage", "einops", "jaxtyping"),
    *("jinja2", "numcodecs", "pandas", "psutil", "pyarrow.parquet", "pydantic.main", "ruamel.yaml", "scipy.ndimage"),
    *("scipy.optimize", "timm", "torch._dynamo", "torch.utils.tensorboard", "torchvision"),
    *("flows.run", "pipeline.cli.main", "pipeline.engine.workers.worker_process"),
)
PROGRAMS = (
    *("vid2vid", "pipeline", "flows.stage", "pipeline.engine.workers.multi_gpu", "tests.flows.tiny_pipeline"),
    *("dvc", "flows.sync.dvc_cli"),
)
PARENTS_OF_STAGES = {"repro", "exp"}
"""These commands of DVC are not forked, because a stage looks for them among its parents."""
READ_AT_IMPORT = ("ATEN_", "HF_", "HOME", "LANG", "LC_", "OMP_", "PYTHONHASHSEED", "TMPDIR", "XDG_")
"""Prefixes of environment variables. A process with other values than the server's is not forked."""
FORWARDED = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
MAX_FILES = 64


def hand_over():
    """Lets a fork run this process's program, and exits with it. Returns if the program must run here."""
    program = sys.orig_argv[-len(sys.argv)]  # the script, the module after -m, or the code after -c
    if program.rpartition("/")[2] not in PROGRAMS and "--multiprocessing-fork" not in sys.argv:
        return
    if program.endswith("dvc") and PARENTS_OF_STAGES.intersection(sys.argv):
        return
    files = [number for number in map(int, os.listdir("/dev/fd")) if os.access(f"/dev/fd/{number}", os.F_OK)]
    request = {"program": program, "argv": sys.argv, "path": sys.path, "safe_path": sys.flags.safe_path, "files": files}
    request |= {"environment": dict(os.environ), "folder": os.path.realpath("."), "pid": os.getpid()}
    with socket.socket(socket.AF_UNIX) as server, server.makefile() as answers:
        server.connect(os.environ[ADDRESS])
        socket.send_fds(server, [b"."], files)
        server.sendall(marshal.dumps(request))
        if pid := answers.readline():
            _act_as_proxy(int(pid), answers)


def _act_as_proxy(pid, answers):
    received = [signal.SIGKILL]

    def forward(number, _frame):
        received.append(number)
        with suppress(ProcessLookupError):
            os.kill(pid, number)

    for number in FORWARDED:
        signal.signal(number, forward)
    if status := answers.readline():
        os._exit(int(status))
    for number in FORWARDED:  # without a status, a signal has ended the fork
        signal.signal(number, signal.SIG_DFL)
    signal.raise_signal(received[-1])


def serve(listener):
    """Forks for each connection, until the parent process ends."""
    parent, variables = os.getppid(), _read_at_import(os.environ)
    for name in PRELOADED:
        import_module(name)
    fingerprint = sys.modules["pipeline.runtime.fingerprint"]
    for module in fingerprint.all_modules():  # each stage would hash hundreds of them
        fingerprint.module_hash(module)
    _forget("flows")  # its modules read the environment
    gc.freeze()
    warnings.filterwarnings("ignore", ".* is multi-threaded")  # the allocator of Arrow has a thread, and allows forks
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # leaves no zombies
    listener.settimeout(1)
    while os.getppid() == parent:
        with suppress(TimeoutError), listener.accept()[0] as proxy:
            if os.fork() == 0:
                try:
                    listener.close()
                    _handle(proxy, variables)
                finally:
                    os._exit(0)


def _forget(package):
    for name in [name for name in sys.modules if name.partition(".")[0] == package]:
        del sys.modules[name]


def _read_at_import(environment):
    return {name: value for name, value in environment.items() if name.startswith(READ_AT_IMPORT)}


def _handle(proxy, variables):
    _, files, _, _ = socket.recv_fds(proxy, 1, MAX_FILES)
    with proxy.makefile("rb") as stream:
        request = marshal.load(stream)
    if _read_at_import(request["environment"]) != variables:
        return
    # The proxy's files must get their original numbers, so all others move above these first.
    *files, connection = (_move_above(max(request["files"]), file) for file in (*files, proxy.detach()))
    for file, number in zip(files, request["files"], strict=True):
        os.dup2(file, number)
        os.close(file)
    _take_place_of_proxy(request)
    threading.Thread(target=_end_with_proxy, args=[connection], daemon=True).start()
    os.write(connection, b"%d\n" % os.getpid())
    os.write(connection, b"%d\n" % _run(request["program"]))


def _move_above(number, file):
    moved = fcntl.fcntl(file, fcntl.F_DUPFD_CLOEXEC, number + 1)
    os.close(file)
    return moved


def _take_place_of_proxy(request):
    import numpy as np
    import psutil
    import torch

    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    os.chdir(request["folder"])
    os.environ.clear()
    os.environ.update(request["environment"])
    sys.argv, sys.path[:] = request["argv"], request["path"]
    if sys.argv[0] in ("-m", "-c") and not request["safe_path"]:
        sys.path.insert(0, request["folder"])
    found = PathFinder.find_spec("pipeline")
    if request["program"].endswith(".multi_gpu") or not found or found.origin != sys.modules["pipeline"].__file__:
        sys.modules["pipeline.runtime.log"].LOGGER.handlers.clear()
        _forget("pipeline")
    np.random.seed()  # code that forgets its seed must not seem reproducible
    torch.default_generator.seed()

    # Workers and stages watch their parent, and logs name the command line.
    real_getppid, os.getppid = os.getppid, psutil.Process(request["pid"]).ppid
    os.register_at_fork(after_in_child=lambda: setattr(os, "getppid", real_getppid))
    psutil.Process.__init__.__defaults__ = (request["pid"],)
    sys.modules["sitecustomize"].apply_variables()


def _end_with_proxy(connection):
    with suppress(OSError):
        os.read(connection, 1)
    os.kill(os.getpid(), signal.SIGKILL)


def _run(program):
    """Runs the program and its exit handlers as the interpreter would. Returns the exit status."""
    status = 0
    try:
        if sys.argv[0] == "-c":
            exec(program, {"__name__": "__main__"})
        elif sys.argv[0] == "-m":
            runpy.run_module(program, run_name="__main__", alter_sys=True)
        else:
            runpy.run_path(program, run_name="__main__")
    except SystemExit as stop:
        status = stop.code or 0
    except BaseException:
        sys.excepthook(*sys.exc_info())
        status = 1
    if not isinstance(status, int):
        print(status, file=sys.stderr)
        status = 1
    threading._shutdown()
    atexit._run_exitfuncs()
    sys.stdout.flush()
    sys.stderr.flush()
    return status


if __name__ == "__main__":
    serve(socket.socket(fileno=int(sys.argv[1])))
