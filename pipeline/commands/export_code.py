"""Completes the export of a custom generator, so that it loads without its project."""

import json
import os
import shutil
from contextlib import chdir, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import torch

from pipeline import params, paths
from pipeline.engine.checkpoints.model_records import generator_files
from pipeline.engine.needed_weights import weight_settings
from pipeline.errors import InputError, format_names
from pipeline.inference import private_files, provenance
from pipeline.inference.custom_loading import SELF_CONTAINED, weights_copy_name
from pipeline.inference.generator import TrainedGenerator, update_description
from pipeline.runtime import user_code
from pipeline.runtime.hashing import file_sha256
from pipeline.runtime.progress import notice


def complete(folder: Path, file: Path, p: params.Generator | None) -> None:
    """Adds what the generator in `file` needs to own_files/ of the export in `folder`, and tries the result.

    That folder already has the code that the training has tracked. `p` are the settings, if the model has a dataset.
    """
    _generate_frame(folder, file)  # so that its imports are known
    tracked = _remove_private_files(folder, file, p)
    copies, record = folder / provenance.OWN_FILES, provenance.read(folder)
    code = {provenance.copy_name(paths.as_setting(one), file): one for one in (file, *user_code.imported_files(file))}
    for name, needed in (tracked | code | _weights(folder)).items():
        if not (copies / name).exists():
            (copies / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(needed, copies / name)
            record.setdefault("own_files", {})[name] = file_sha256(needed)
            if name in code and name not in tracked:
                notice(f"warning: train.generator.code lacks {name}, so its copy may differ from the trained code")
    provenance.write(folder, record)
    update_description(folder, **{SELF_CONTAINED: True})
    # Only the project's own code may run, and a pulled model may hold other code.
    if all(file_sha256(copies / name) == file_sha256(one) for name, one in code.items()):
        _try_copy(folder, copies / provenance.copy_name(file, file))


def _remove_private_files(folder: Path, file: Path, p: params.Generator | None) -> dict[str, Path]:
    """Removes the copies that the generator does not need. Returns the project's other files that training tracked."""
    record, present = provenance.read(folder), dict(generator_files(p)) if p else {}
    names = json.loads((folder / "generator.json").read_text())["generator"].get("code", {})
    tracked = {name: present.get(name, Path(name)) for name in names}
    code = [*record["settings"]["train"]["generator"].get("code", []), *(p.code if p else [])]
    left_out = private_files.unneeded(folder, file, tracked, code)
    for name in left_out:
        record["own_files"].pop(name, None)
    copies = [copy for copy in (folder / provenance.OWN_FILES).rglob("*") if copy.is_file()]
    for copy in {*copies} & {folder / provenance.OWN_FILES / name for name in left_out}:
        copy.unlink()
        with suppress(OSError):  # it has other files
            os.removedirs(copy.parent)
    provenance.write(folder, record)
    if left_out:
        notice(f"left out, as git-ignored or linked files that the generator does not read: {format_names(left_out)}")
    return {name: present[name] for name in (present.keys() & names) - {*left_out}}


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
        notice(f"warning: the export fails elsewhere ({problem}): name any missing file in train.generator.code")
    for compiled in [*folder.rglob("__pycache__")]:
        shutil.rmtree(compiled)
