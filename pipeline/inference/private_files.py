"""Finds the files of `train.generator.code` that a model must not hold, because they may be secrets or data.

A file is private if git ignores it, or if a link leads to it. A model holds it only if its generator reads it.
"""

import json
import os
import subprocess
import sys
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from tempfile import NamedTemporaryFile

from pipeline import paths
from pipeline.inference import provenance
from pipeline.runtime import user_code

READ_NATIVELY = (".safetensors", ".onnx", ".h5", ".pt", ".so", ".cpp", ".cu", ".png", ".jpg")
"""Compiled libraries open these files unseen by Python. Such a file counts as read if the code names it."""


def unneeded(networks: Path, generator: Path, files: Mapping[str, Path], code: Collection[str]) -> list[str]:
    """Returns the names of the private `files` that the model in `networks` does not read.

    `code` is that setting. A file that it lists by name is always needed.
    """
    entries = {paths.normalized(Path(entry).expanduser()) for entry in code}
    listed = {*entries, paths.normalized(generator)}
    unlisted = {name: path for name, file in files.items() if (path := paths.normalized(file)) not in listed}
    private = {file for file in unlisted.values() if _is_linked(file, entries)}
    private |= {*_ignored({*unlisted.values()} - private)}
    if private:
        private -= _read_by(networks, generator, private)
    return sorted(name for name, file in unlisted.items() if file in private)


def _is_linked(file: Path, entries: Collection[Path]) -> bool:
    """Disregards links above the project or the entry of `code`, such as a linked home folder."""
    roots = [Path.cwd(), *entries]
    return any(path.is_symlink() and any(map(path.is_relative_to, roots)) for path in (file, *file.parents))


def _ignored(files: Collection[Path]) -> Iterator[Path]:
    """Yields the files that any repository around them ignores, or all of its files if git fails."""
    folders = {folder for file in files for folder in file.parents}
    for root in (folder for folder in folders if (folder / ".git").exists()):
        names = b"\0".join(bytes(file.relative_to(root)) for file in files if file.is_relative_to(root))
        with suppress(OSError):
            command = ["git", "check-ignore", "--no-index", "--stdin", "-z"]
            result = subprocess.run(command, input=names, cwd=root, capture_output=True)
            if result.returncode in (0, 1):  # 1: none is ignored
                names = result.stdout
        yield from (root / os.fsdecode(name) for name in names.split(b"\0") if name)


def _read_by(networks: Path, generator: Path, files: Collection[Path]) -> set[Path]:
    """Runs the generator in a new process, which has imported none of its modules, and returns the files it reads."""
    with NamedTemporaryFile() as log:
        subprocess.run([sys.executable, "-P", "-m", __name__, networks, generator, log.name], capture_output=True)
        used = json.loads(log.read() or '{"files": [], "code": ""}')
    opened = {Path(name) for name in used["files"]}
    named = {file for file in files if file.suffix in READ_NATIVELY and file.name in used["code"]}
    return named | {file for file in files if file.resolve() in opened}


def _log_use(networks: Path, generator: Path, log: Path) -> None:
    """Builds the generator, and calls `forward` and `loss`. Writes what they have read, also if they fail."""
    import torch  # it takes seconds

    from pipeline.inference.custom_generator import CustomGenerator
    from pipeline.inference.custom_loading import saved_arguments

    arguments = saved_arguments(networks, json.loads((networks / "generator.json").read_text())["generator"])
    clips, opened = provenance.read(networks)["settings"]["clips"], list[object]()
    maps, real = (torch.zeros(1, 2, c, clips["height"], clips["width"]) for c in (arguments["map_channels"], 3))
    sys.addaudithook(lambda event, values: opened.append(values[0]) if event == "open" else None)
    with suppress(Exception), torch.no_grad():
        network = CustomGenerator(generator, **arguments)
        network(maps, None, None)
        if network.has_objective:
            network.loss(maps, real)
    modules = [generator, *user_code.imported_files(generator)]
    files = [os.path.realpath(name) for name in (*opened, *modules) if isinstance(name, str | Path)]
    code = [file.read_text(errors="replace") for file in modules if file.suffix == ".py"]
    log.write_text(json.dumps({"files": files, "code": "\n".join([*code, str(arguments["options"])])}))


if __name__ == "__main__":
    _log_use(*map(Path, sys.argv[1:]))
