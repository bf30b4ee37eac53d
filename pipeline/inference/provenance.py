"""The record of what made a model: made_by.json beside its weights. engine/checkpoints/model_records.py writes it."""

import json
from collections.abc import Iterable, Mapping, Sequence
from fractions import Fraction
from pathlib import Path
from typing import Any

from pipeline import paths
from pipeline.errors import as_input_error
from pipeline.runtime.hashing import file_sha256

FILE = "made_by.json"
OWN_FILES = "own_files"
"""A folder beside it, with copies of the code and tables that the settings name. Only the user may run them."""
UNKNOWN = "unknown"
NON_FINITE = "$float"
"""JSON has no infinity or NaN, so such an option is stored as {"$float": "Infinity"}."""
HASH_DIGITS = 16
SHARED_IMAGES = 5
"""A copy shares at least this many image files. Unrelated videos may share a black frame."""

Spans = dict[str, Sequence[float]]
"""The start of a raw file's sha256 -> the first and last second of it that are used. An image has 0 and 1."""


def raw_hashes(attributes: Mapping[str, Any]) -> list[str]:
    """Returns the hashes of the raw files of a clip's sequence. Rendered footage has none."""
    return [sha256[:HASH_DIGITS] for sha256 in attributes.get("inputs", {}).get("files", ())]


def clip_spans(attributes: Mapping[str, Any]) -> Spans:
    """Returns the parts of the raw files that a clip shows."""
    if not (hashes := raw_hashes(attributes)):
        return {}
    start, stop = attributes["first_frame"], attributes["first_frame"] + attributes["num_frames"]
    if len(hashes) > 1:
        return dict.fromkeys(hashes[start:stop], (0, 1))
    rate = Fraction(attributes["frames_per_second"])
    return {hashes[0]: (round(float(start / rate), 3), round(float(stop / rate), 3))}


def overlap(spans: Spans, known: Spans) -> bool:
    pairs = ((spans[file], known[file]) for file in spans if file in known)
    shared = sum(own[0] < other[1] and other[0] < own[1] for own, other in pairs)
    return shared >= max(1, min(len(spans), SHARED_IMAGES))


def join_spans(parts: Iterable[Spans]) -> Spans:
    joined: Spans = {}
    for part in parts:
        for file, span in part.items():
            ends = [*span, *joined.get(file, ())]
            joined[file] = min(ends), max(ends)
    return joined


def trained_on(weights: Path) -> Spans:
    """Returns the training files of a model and of its initial weights. Takes its folder, or a file in that."""
    record = read(weights if weights.is_dir() else weights.parent)
    return join_spans(record.get(name, {}) for name in ("training_files", "initial_files"))


def ancestors(record: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Returns the models that this one has started from, the newest first. Older records name only that one."""
    parents = [
        {"name": name, "knows_footage": bool(record.get("initial_files"))} for name in record.get("initial_weights", ())
    ]
    return list(record.get("ancestors", parents))


def as_ancestors(name: str, weights: Path) -> list[dict[str, Any]]:
    """Returns the `ancestors` of a model that starts from these weights. Takes their folder, or a file in that."""
    record = read(weights if weights.is_dir() else weights.parent)
    sizes = {"steps": record.get("steps"), "frames": record.get("dataset", {}).get("frames")}
    return [{"name": name, **sizes, "knows_footage": "training_files" in record}, *ancestors(record)]


def knows_footage(record: Mapping[str, Any]) -> bool:
    """Returns whether the record has the training files of the model, and of all its ancestors."""
    return "training_files" in record and all(ancestor["knows_footage"] for ancestor in ancestors(record))


def _describe_ancestor(ancestor: Mapping[str, Any]) -> str:
    facts = [f"{ancestor['steps']} steps on {ancestor['frames']} frames"] if ancestor.get("frames") else []
    facts += [] if ancestor["knows_footage"] else ["footage unknown"]
    return f"{ancestor['name']} ({', '.join(facts)})" if facts else str(ancestor["name"])


def read(networks: Path) -> dict[str, Any]:
    """Returns an empty record for a model of a release before 0.9."""
    file = networks / FILE
    with as_input_error(f"{file} is damaged"):
        return dict(json.loads(file.read_bytes(), object_hook=_decode_float)) if file.is_file() else {}


def _decode_float(values: dict[str, Any]) -> dict[str, Any] | float:
    return float(values[NON_FINITE]) if NON_FINITE in values else values


def write(networks: Path, record: Mapping[str, Any]) -> None:
    record = json.loads(json.dumps(record), parse_constant=lambda name: {NON_FINITE: name})
    (networks / FILE).unlink(missing_ok=True)  # it may be a link into the store
    (networks / FILE).write_text(json.dumps(record, indent=1, ensure_ascii=False) + "\n", encoding="utf-8")


def format_description(description: Mapping[str, Any]) -> str:
    """Returns the text of generator.json. Its keys are sorted, except in options, whose order may matter to `build`."""
    ordered = json.loads(json.dumps(description, sort_keys=True))
    if "options" in description["generator"]:
        ordered["generator"]["options"] = description["generator"]["options"]
    return json.dumps(ordered, indent=1)


def edited_since_training(networks: Path, files: Iterable[Path]) -> list[Path]:
    """Returns those of the files with which the custom generator in this folder was not trained."""
    arguments = json.loads((networks / "generator.json").read_text())["generator"]
    hashes = {arguments.get("sha256"), *arguments.get("code", {}).values()}
    return [file for file in files if file_sha256(file) not in hashes]


def tracked_code(networks: Path) -> list[Path]:
    """Returns the files of `train.generator.code` whose hashes the custom generator in this folder has recorded."""
    return [*map(Path, json.loads((networks / "generator.json").read_text())["generator"].get("code", {}))]


def copy_name(file: Path, generator: Path) -> str:
    """Returns the path in OWN_FILES of a file that a custom generator needs.

    Files of the project keep their path. Others keep that from the generator's folder, or else from their package.
    """
    if not file.is_absolute() and ".." not in file.parts:
        return file.as_posix()
    file, root = paths.normalized(file), paths.normalized(generator.parent)
    if not file.is_relative_to(root):
        root = next(folder for folder in file.parents if not (folder / "__init__.py").is_file())
    return file.relative_to(root).as_posix()


def summary(record: Mapping[str, Any]) -> dict[str, str]:
    """Returns all but the settings as text, for the report and the model card."""

    def listed(name: str) -> str:
        if name not in record:
            return UNKNOWN
        return ", ".join(f"{key} {value}" for key, value in record[name].items()) or "none"

    def with_hashes(name: str) -> str:
        files = (f"{file} ({sha256[:12]})" for file, sha256 in record.get(name, {}).items())
        return ", ".join(files) or ("none" if name in record else UNKNOWN)

    data = record.get("dataset")
    train = record.get("settings", {}).get("train", {})
    own_losses = {f"loss {name}": loss for name, loss in train.get("losses", {}).items()}
    own_losses |= {"discriminator": custom} if (custom := train.get("custom_discriminator")) else {}
    return {
        **({"recipe": "--quick: a small model and a short training run"} if train.get("quick") else {}),
        "steps of all phases": str(record.get("steps", UNKNOWN)),
        "dataset": f"{data['clips']} clips, {data['frames']} frames, cache key {data['key'][:12]}" if data else UNKNOWN,
        "initial weights": with_hashes("initial_weights"),
        **({"ancestors": ", ".join(map(_describe_ancestor, record["ancestors"]))} if "ancestors" in record else {}),
        "machine": listed("machine"),
        "versions": listed("versions"),
        **{name: f"{loss['file']}, weight {loss['weight']:g}" for name, loss in own_losses.items()},
        "own files": with_hashes("own_files"),
        "edited code": with_hashes("edited_code"),
        **({"commit of the project": record["commit"]} if "commit" in record else {}),
    }


def flat_settings(settings: Mapping[Any, Any], prefix: str = "") -> dict[str, Any]:
    """Returns each setting by its whole name, such as train.earlier_phases.0.steps."""
    flat: dict[str, Any] = {}
    for name, value in settings.items():
        is_list_of_sections = isinstance(value, list) and value and isinstance(value[0], dict)
        inner = dict(enumerate(value)) if is_list_of_sections else value
        if isinstance(inner, dict):
            flat |= flat_settings(inner, f"{prefix}{name}.")
        else:
            flat[f"{prefix}{name}"] = value
    return flat
