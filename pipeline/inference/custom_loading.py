"""Loads a trained custom generator, whose code is the file that the user names."""

from contextlib import nullcontext
from pathlib import Path
from typing import Any

from safetensors.torch import load_file

from pipeline import paths
from pipeline.errors import InputError, one_line
from pipeline.inference import provenance
from pipeline.inference.custom_generator import CustomGenerator
from pipeline.runtime import user_code
from pipeline.runtime.hashing import key_of
from pipeline.runtime.progress import notice

SELF_CONTAINED = "self_contained"
"""In the description of an exported model: whether own_files/ holds all that its generator needs."""


def load_custom(folder: Path, description: dict[str, Any], file: Path | None) -> CustomGenerator:
    """Returns the generator in `eval()`. `description` is the content of the folder's generator.json."""
    weights, arguments = load_file(folder / "generator.safetensors"), saved_arguments(folder, description["generator"])
    copies, name = folder / provenance.OWN_FILES, description["generator"]["file"]
    alike = [copy for copy in sorted(copies.rglob("*.py")) if copy.name == name]
    original = min(alike, key=lambda copy: bool(provenance.edited_since_training(folder, [copy])), default=name)
    advice = f"read {original}, then name it with --generator, or with vid2vid.load(..., generator=FILE)"
    if not file:
        raise InputError(f"{folder} has a custom generator, and a model never runs code: {advice}")
    if not file.is_file():
        raise InputError(f"there is no file {file}: {advice}")
    copies, absolute = paths.normalized(copies), paths.normalized(file)
    arguments["options"] = _with_copied_weights(arguments["options"], copies)
    is_copy = description.get(SELF_CONTAINED) and absolute.is_relative_to(copies)
    with user_code.in_copied_project(copies, absolute) if is_copy else nullcontext():
        network = CustomGenerator(absolute if is_copy else file, **arguments)
    tracked = [Path(name) for name in description["generator"].get("code", {})]
    imported = [one for one in user_code.imported_files(network.file) if one.name in {one.name for one in tracked}]
    data = [(copies if is_copy else Path()) / name for name in tracked if name.suffix != ".py"]
    for edited in provenance.edited_since_training(folder, [file, *imported, *filter(Path.is_file, data)]):
        notice(f"warning: {edited} differs from the file that trained this model, which has a copy in own_files/")
    try:
        network.load_state_dict(weights)
    except RuntimeError as error:
        problem = one_line(str(error).partition("\n")[2])
        raise InputError(f"the weights in {folder} do not fit {file} ({problem}): retrain, or use {original}") from None
    return network.eval()


def weights_copy_name(value: str, *, with_hash: bool = True) -> Path:
    """Returns the path in own_files/ of the weights that an option names.

    For a path outside of the project, it has a hash, because two may end alike. Older exports have none.
    """
    path = Path(value).expanduser()
    if not path.is_absolute() and ".." not in path.parts:
        return path
    ending = [part for part in path.parts[-2:] if part not in ("/", "..")]
    return Path("weights", key_of({"path": value})[:8] if with_hash else "", *ending)


def saved_arguments(folder: Path, saved: dict[str, Any]) -> dict[str, Any]:
    """Returns the arguments of CustomGenerator. A generator.json without `seed` has some only in made_by.json."""
    train = provenance.read(folder).get("settings", {}).get("train", {})
    options = train.get("generator", {}).get("options")
    return {
        "map_channels": saved["map_channels"],
        "options": options if "seed" not in saved and options == saved["options"] else dict(saved["options"]),
        **{
            name: value
            for name, value in (train | saved).items()
            if name in ("multiple", "seed", "precision", "reference")
        },
    }


def _with_copied_weights(options: dict[str, Any], copies: Path) -> dict[str, Any]:
    """Points each option that ends in `weights` to the model's copy of that file, if it has one."""
    changed: dict[str, Any] = {}
    for name, value in options.items():
        if isinstance(value, dict):
            changed[name] = _with_copied_weights(value, copies)
        elif name.endswith("weights") and isinstance(value, str) and value:
            possible = (copies / weights_copy_name(value, with_hash=with_hash) for with_hash in (True, False))
            changed[name] = str(next(filter(Path.exists, possible), value))
    return options | changed
