"""InputError, and functions that turn other errors into short messages."""

import errno
import os
import reprlib
import shutil
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from difflib import get_close_matches

CHANGES_RESULTS = False  # see runtime/fingerprint.py

_short = reprlib.Repr()
_short.maxstring = _short.maxother = 80
_short.maxlevel = 3


class InputError(ValueError):
    """An error that the user can fix. The message names the file or setting, and says what is allowed.

    It is shown without a traceback.
    """


class BadFootage(InputError):
    """A video or sequence is damaged, empty or too short. A dataset may leave it out: see `clips.max_left_out`."""


class NotUtf8(InputError):
    """A text file has another encoding. Code that skips files of other kinds must not skip this one."""


class MixedSizes(BadFootage):
    """The images of a sequence differ in size."""


class NoUsableClips(InputError):
    """All clips of a dataset, or of one of its splits, are left out."""


class NobodyFound(InputError):
    """No frame of a video shows the face or person that a model needs. Resuming the run cannot help."""


class Interrupted(InputError):
    """A stage was cancelled."""

    def __str__(self) -> str:
        return "interrupted; finished work is kept"


@contextmanager
def as_input_error(problem: str, if_damaged: type[InputError] = InputError) -> Iterator[None]:
    """Converts any exception in the block to an InputError that begins with `problem`.

    Errors of the machine, such as a full disk or too little memory, are not converted.
    """
    try:
        yield
    except InputError:
        raise
    except Exception as error:
        if is_machine_fault(error):
            raise
        kind = InputError if is_system_error(error) else if_damaged
        raise kind(f"{problem} ({one_line(error)})") from None


@contextmanager
def suppress_unless_encoding(*errors: type[Exception]) -> Iterator[None]:
    """Like `contextlib.suppress`, but lets NotUtf8 through: the file may have a split, labels or captions."""
    try:
        yield
    except errors as error:
        if isinstance(error, NotUtf8):
            raise


def is_system_error(error: BaseException) -> bool:
    """Returns whether the operating system has failed to give a file or memory.

    That says nothing about the file's content.
    """
    return is_out_of_memory(error) or (isinstance(error, OSError) and error.errno is not None)


def short_repr(value: object) -> str:
    """Returns the shortened repr of a value."""
    return _short.repr(value)


def one_line(problem: object) -> str:
    """Returns the message of an error on one line, with at most 200 characters."""
    line = " ".join(str(problem).split()) or type(problem).__name__
    return line if len(line) <= 200 else f"{line[:197]}..."


def prefix_name(name: str, problem: str) -> str:
    """Returns `NAME: problem`, unless the problem begins with the name already."""
    return problem if problem.startswith((f"{name}: ", f"{name}, line ")) else f"{name}: {problem}"


def did_you_mean(name: object, known: Iterable[str]) -> str:
    """Returns the end of an error message that suggests a name, or an empty string."""
    close = get_close_matches(str(name), known, n=1, cutoff=0.5)
    return f"; did you mean {close[0]}?" if close else ""


STORAGE = {
    *(errno.ENOSPC, errno.EDQUOT, errno.EFBIG, errno.EACCES, errno.EPERM, errno.EROFS),
    *(errno.ENOTDIR, errno.EMFILE, errno.ENFILE, errno.ENAMETOOLONG, errno.EIO, errno.ESTALE),
}
"""Errors of the disk, such as a full one, which the user can fix. Other OSErrors are probably our own bugs."""


def storage_problem(error: BaseException | None, place: object = "") -> str | None:
    """Returns a message if the error, or one of its causes, is in STORAGE.

    `place` is used if the error does not name a file.
    """
    while error is not None:
        if isinstance(error, OSError) and error.errno in STORAGE:
            return f"{error.filename or place}: {os.strerror(error.errno)}; finished work is kept".removeprefix(": ")
        if isinstance(error, shutil.Error) and (codes := [code for code in STORAGE if f"[Errno {code}]" in str(error)]):
            return storage_problem(OSError(codes[0], ""), place)  # `copytree` keeps only the texts of its errors
        error = error.__cause__ or (None if error.__suppress_context__ else error.__context__)
    return None


def is_machine_fault(error: BaseException) -> bool:
    """Returns whether the machine, not the file being read, caused the error."""
    return is_out_of_memory(error) or storage_problem(error) is not None


def is_out_of_memory(error: BaseException) -> bool:
    """Covers Python and torch. On a CPU, and in some libraries of CUDA, torch raises RuntimeError."""
    # PyTorch says that if cuDNN's workspace does not fit, but also if cuDNN lacks a kernel.
    if "unable to find an engine" in str(error) and (torch := sys.modules.get("torch")) and torch.cuda.is_initialized():
        free, total = torch.cuda.mem_get_info()
        return bool(free < total / 2)
    return isinstance(error, MemoryError) or type(error).__name__ == "OutOfMemoryError" or mentions_memory(str(error))


def mentions_memory(message: str) -> bool:
    """Returns whether the message of an error says that there is too little memory."""
    signs = "allocate memory", "out of memory", "ALLOC_FAILED", "MemoryError", "Insufficient memory", "bad_alloc"
    return any(words in message for words in (*signs, "_ALLOCATION_FAILED"))  # the form of cuDNN 9


def exceeds_cuda_index(error: BaseException) -> bool:
    """Returns whether a tensor has too many values for a kernel of CUDA, such as that of reflection padding."""
    return "32-bit index math" in str(error)


def with_unit(number: int, unit: str) -> str:
    """Returns `1 clip` or `2 clips`."""
    return f"{number} {unit}" if number == 1 else f"{number} {unit}s"


def format_names(names: Sequence[str], most: int = 5) -> str:
    """Lists the first names for a message: `a, b and 7 more`."""
    return ", ".join(names[:most]) + (f" and {len(names) - most} more" if len(names) > most else "")
