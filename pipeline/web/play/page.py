"""The web page of exported models, which runs them in the browser. `vid2vid play` serves the same page."""

import shutil
import subprocess
import tarfile
import zlib
from pathlib import Path
from tempfile import TemporaryDirectory

from pipeline import paths, weights
from pipeline.errors import InputError, one_line
from pipeline.io import outputs

STATIC = Path(__file__).with_name("static"), Path(__file__).parents[1] / "static"
"""The files of the page, and those that it shares with `vid2vid label`."""

RUNTIME = "onnxruntime-web@1.31.1"
"""ONNX Runtime for browsers. No Python package has it, so npm downloads it."""
RUNTIME_FILES = [
    f"{name}{ending}"
    for name in ("ort-wasm-simd-threaded", "ort-wasm-simd-threaded.asyncify")
    for ending in (".mjs", ".wasm")
] + ["ort.wasm.min.mjs", "ort.webgpu.min.mjs"]
"""For WebAssembly, and with `asyncify` or `webgpu` in their names for WebGPU."""


def write(folder: Path) -> None:
    """Adds the page to an exported model, and ONNX Runtime Web as `ort`. Without npm, says what to do."""
    for static in STATIC:
        shutil.copytree(static, folder, dirs_exist_ok=True)
    try:
        _copy_runtime(_download_runtime(), folder / "ort")
    except InputError as problem:
        print(
            f"The web page is not complete ({problem}). Install npm and export again, "
            f"or copy {', '.join(RUNTIME_FILES)} from the folder dist of the npm package {RUNTIME} "
            f"to {folder.name}/ort. "
            "Then rename them: .mjs becomes .js."
        )


def _copy_runtime(runtime: Path, ort: Path) -> None:
    """Copies ONNX Runtime Web in a form that every web host can serve.

    Many send .mjs files with a type that browsers refuse, and some take no files above 25 MiB, so .wasm files are
    compressed by zlib.
    """
    ort.mkdir()
    for name in RUNTIME_FILES:
        content = (runtime / name).read_bytes()
        if name.endswith(".wasm"):
            (ort / f"{name}.bin").write_bytes(zlib.compress(content))
        else:
            (ort / name.replace(".mjs", ".js")).write_bytes(content)


def _download_runtime() -> Path:
    """Returns a folder with the files of ONNX Runtime Web. Downloads them once."""
    kept = paths.weights() / RUNTIME
    if kept.is_dir():
        return kept
    if not shutil.which("npm"):
        raise InputError("npm is not installed")
    print(f"downloading {RUNTIME} with npm (35 MB, once)", flush=True)
    weights.writable_folder()
    with outputs.replacing(kept) as unfinished, TemporaryDirectory() as temporary:
        done = subprocess.run(["npm", "pack", RUNTIME, "--silent"], cwd=temporary, capture_output=True, text=True)
        if done.returncode:
            raise InputError(f"npm cannot download {RUNTIME}: {one_line(done.stderr or done.stdout)}")
        unfinished.mkdir()
        with tarfile.open(next(Path(temporary).glob("*.tgz"))) as package:
            for name in RUNTIME_FILES:
                file = package.extractfile(f"package/dist/{name}")
                assert file is not None  # it is no folder
                (unfinished / name).write_bytes(file.read())
    return kept
