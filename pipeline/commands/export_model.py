"""`vid2vid export`: copies a trained model to share it, or converts it to ONNX with a page that runs it."""

import os
import shutil
import subprocess
from contextlib import suppress
from pathlib import Path

from pipeline import applications, paths
from pipeline.commands import export_code, export_onnx, model_card, pretrained
from pipeline.engine.checkpoints import model_status, named_models
from pipeline.errors import InputError
from pipeline.inference import provenance
from pipeline.inference.folder import CARD, REFERENCES, ModelFolder, project_datasets
from pipeline.inference.generator import is_custom
from pipeline.io import outputs
from pipeline.params.file import load
from pipeline.runtime.progress import notice


@outputs.clean_up_on_signals()
def export(
    model: str,
    folder: Path,
    onnx: bool,
    size: str | None,
    licence: str | None = None,
    palette: str = "",
    no_page: bool = False,
) -> None:
    """Copies a trained model to a folder, with a model card. With `onnx`, converts it instead."""
    if onnx:
        if licence:
            raise InputError("--licence is for the model card, which --onnx does not write")
        if model in project_datasets(required=False):
            model_status.require_current(model, "train")
        return export_onnx.write(model, folder, size=size, palette=palette, has_page=not no_page)
    for option, value in {"--size": size, "--palette": palette, "--no-page": no_page}.items():
        if value:
            raise InputError(f"{option} needs --onnx")
    source = named_models.find_model(model)
    _require_no_excluded_references(source)
    if source.entry and not source.step:
        model_status.require_current(source.name, "train")
    with pretrained.exporting(source, folder) as new:
        _copy_record(source, new)
        if source.generator_file and is_custom(new):
            export_code.complete(new, source.generator_file, source.entry.train.generator if source.entry else None)
        if source.entry:
            _write_card(source, new, licence)
        has_card = (new / CARD).is_file()
        _list_copies(new / provenance.OWN_FILES)
    sharing = f" To share it on the Hugging Face hub: hf upload OWNER/{source.name} {folder}" if has_card else ""
    print(f"{folder} is ready.{sharing}")
    if has_card and not licence:
        print(f"{CARD} there names no licence yet: add one with --licence, or others may not use the model")


def _require_no_excluded_references(source: ModelFolder) -> None:
    """The real frames in an outdated model may be from clips that have been excluded since."""
    may_have_some = source.entry and source.entry.dataset.exclude and (source.networks / REFERENCES).is_file()
    if may_have_some and not source.step and model_status.why_outdated(source.name):
        raise InputError(
            f"the model of {source.name} is out of date, so it may hold real frames of the clips in dataset.exclude: "
            f"run `vid2vid run {source.name}` first"
        )


def _list_copies(own_files: Path) -> None:
    """Prints a line for each folder, so that the user sees what the export would publish."""
    for folder, inner, names in os.walk(own_files):
        inner.sort()
        if names:
            print(f"copied to {Path(folder).relative_to(own_files.parent)}/: {', '.join(sorted(names))}")


def _write_card(source: ModelFolder, folder: Path, licence: str | None) -> None:
    """Leaves out the scores of another model."""
    dataset, command = source.name, f"`vid2vid run {source.name}`"
    if write_card := applications.load_hook(source.application(source.model_type()), "card"):
        return write_card(dataset, folder, licence)
    has_results = not source.step and model_status.has_own_results(dataset)
    if not has_results:
        advice = f"set train.stop_at to {source.step}, run" if source.step else "run"
        p = load(paths.PARAMS).entry(dataset).train
        if source.step == p.total_steps and p.validation.take == "best":
            advice = "set train.validation.take to last, which retrains the model, run"
        notice(f"the card has no scores, because this model is not evaluated: {advice} {command}, and export {dataset}")
    model_card.write(dataset, folder, licence, has_results=has_results)


def _copy_record(source: ModelFolder, folder: Path) -> None:
    """Copies what made the model, and adds the commit of its project."""
    record = provenance.read(source.networks)
    if source.entry:
        record["commit"] = _commit()
    if record:
        provenance.write(folder, record)
    own_files, copy = source.networks / provenance.OWN_FILES, folder / provenance.OWN_FILES
    if own_files.is_dir():
        shutil.copytree(own_files, copy, copy_function=shutil.copyfile)


def _commit() -> str:
    command = ["git", "describe", "--always", "--exclude=*", "--abbrev=40", "--dirty= with uncommitted changes"]
    with suppress(OSError, subprocess.CalledProcessError):
        return subprocess.check_output(command, text=True, stderr=subprocess.DEVNULL).strip()
    return provenance.UNKNOWN
