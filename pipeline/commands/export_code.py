"""Completes the export of a custom generator, so that it loads without its project."""

import json
import shutil
from contextlib import chdir
from pathlib import Path
from tempfile import TemporaryDirectory

import torch

from pipeline import paths
from pipeline.engine.needed_weights import weight_settings
from pipeline.errors import InputError
from pipeline.inference import provenance
from pipeline.inference.custom_loading import SELF_CONTAINED, weights_copy_name
from pipeline.inference.generator import TrainedGenerator, update_description
from pipeline.runtime import user_code
from pipeline.runtime.hashing import file_sha256
from pipeline.runtime.progress import notice


def complete(folder: Path, file: Path) -> None:
    """Adds what the generator in `file` needs to own_files/ of the export in `folder`, and tries the result.

    That folder already has the code that the training has tracked.
    """
    _generate_frame(folder, file)  # so that its imports are known
    copies, record = folder / provenance.OWN_FILES, provenance.read(folder)
    code = {provenance.copy_name(paths.as_setting(one), file): one for one in (file, *user_code.imported_files(file))}
    for name, needed in (code | _weights(folder)).items():
        if not (copies / name).exists():
            (copies / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(needed, copies / name)
            record.setdefault("own_files", {})[name] = file_sha256(needed)
            if name in code:
                notice(f"warning: train.generator.code lacks {name}, so its copy may differ from the trained code")
    provenance.write(folder, record)
    update_description(folder, **{SELF_CONTAINED: True})
    # Only the project's own code may run, and a pulled model may hold other code.
    if all(file_sha256(copies / name) == file_sha256(one) for name, one in code.items()):
        _try_copy(folder, copies / provenance.copy_name(file, file))


def _weights(folder: Path) -> dict[str, Path]:
    """Returns the files that the options name, by their path in own_files/."""
    options = json.loads((folder / "generator.json").read_text())["generator"]["options"]
    files = {}
    for _, value in weight_settings("options", options):
        path = Path(value).expanduser()
        for file in [path, *path.rglob("*")] if value else ():
            inner = file.relative_to(path)
            if file.is_file() and not any(part.startswith(".") for part in inner.parts):
                files[(weights_copy_name(value) / inner).as_posix()] = file
    return files


@torch.no_grad()
def _generate_frame(folder: Path, file: Path) -> None:
    """Loads the model, and runs it on blank maps of its training size, because `forward` may import further files."""
    generator, clips = TrainedGenerator(folder, "cpu", file), provenance.read(folder)["settings"]["clips"]
    generator.network(torch.zeros(1, 1, generator.kind.channels, clips["height"], clips["width"]), None, None)


def _try_copy(folder: Path, copy: Path) -> None:
    folder, copy = folder.absolute(), copy.absolute()
    try:
        with TemporaryDirectory() as empty, chdir(empty):
            _generate_frame(folder, copy)
    except InputError as error:
        update_description(folder, **{SELF_CONTAINED: False})
        problem = str(error).replace(f"{folder}/", "")
        notice(f"warning: the export fails elsewhere ({problem}): if it lacks a file, add that to train.generator.code")
    for compiled in [*folder.rglob("__pycache__")]:
        shutil.rmtree(compiled)
