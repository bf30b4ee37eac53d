import errno

import numpy as np
import pytest
import torch
from PIL import Image

from pipeline.errors import InputError, one_line, storage_problem
from pipeline.io import arrays, manifest
from pipeline.io.images import read_frames, read_size

NO_SPACE = OSError(errno.ENOSPC, "No space left on device")


def caused_by(cause: BaseException) -> BaseException:
    error = RuntimeError("unexpected pos 64")
    error.__cause__ = cause
    return error


@pytest.mark.parametrize(
    ("error", "sentence"),
    [
        (OSError(errno.ENOSPC, "No space left on device", "a/b.zip"), "a/b.zip: No space left on device"),
        (caused_by(NO_SPACE), "here: No space left on device"),
    ],
)
def test_storage_problem(error, sentence):
    assert storage_problem(error, "here") == f"{sentence}; finished work is kept"


@pytest.mark.parametrize(
    "error", [KeyError("a"), FileNotFoundError(errno.ENOENT, "No such file", "x"), caused_by(KeyError("a"))]
)
def test_other_errors_are_no_storage_problem(error):
    assert storage_problem(error, "here") is None


@pytest.mark.parametrize(
    ("error", "line"), [(RuntimeError("a\n b  c"), "a b c"), (KeyError(), "KeyError"), ("x" * 201, "x" * 197 + "...")]
)
def test_one_line(error, line):
    assert one_line(error) == line


@pytest.mark.parametrize(
    "fault", [OSError(errno.EIO, "Input/output error"), MemoryError(), torch.OutOfMemoryError("CUDA")], ids=repr
)
@pytest.mark.parametrize(
    ("opened_by", "read"),
    [
        ("PIL.Image.open", read_size),
        ("pipeline.io.arrays.ZipFile", arrays.reading),
        ("csv.DictReader", manifest.read_table),
    ],
)
def test_machine_faults_are_not_reported_as_damaged_files(opened_by, read, fault, tmp_path, monkeypatch):
    def fail(*_: object, **__: object) -> None:
        raise fault

    path = tmp_path / "file"
    path.touch()
    monkeypatch.setattr(opened_by, fail)
    with pytest.raises(type(fault)) as raised:
        read(path)
    assert raised.value is fault


def test_truncated_image_raises(tmp_path):
    """Pillow raises OSError, which could also be an error of the machine."""
    path = tmp_path / "a.png"
    Image.fromarray(np.random.default_rng(0).integers(0, 256, (50, 50, 3), np.uint8)).save(path)
    path.write_bytes(path.read_bytes()[:3000])
    with pytest.raises(InputError, match=r"a\.png"):
        next(read_frames([path]))
