"""Parses the names and the pairing options of `vid2vid compare`."""

import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from dvc.exceptions import DvcException

from flows.experiments import open_revision
from pipeline import paths
from pipeline.commands.score.frame_pairing import FITS
from pipeline.commands.score.pairing_check import PairingOptions
from pipeline.commands.score.scored_files import is_pattern
from pipeline.errors import InputError
from pipeline.inference.folder import find_networks
from pipeline.weights import hub

TWO_OR_MORE = "name two or more different datasets, revisions, experiments or methods to compare, each once"


@dataclass(frozen=True)
class Request:
    """The methods to compare, and how."""

    labels: list[str]
    """The label of each column, in order."""
    models: dict[str, str]
    """With --on, the name of each model by its label. Revisions are not listed."""
    folders: dict[str, Path]
    """The generated videos of other methods, by their labels."""
    pairing: dict[str, PairingOptions]
    given_frames: int | None
    baselines: bool = False
    segmenter: str | None = None

    @classmethod
    def parse(
        cls,
        names: list[str],
        datasets: list[str],
        options: dict[str, Sequence[str]],
        given_frames: int | None,
        *,
        on: str | None,
        common_frames: bool,
    ) -> Request:
        """`options`: the values of each pairing flag, as LABEL=VALUE."""
        labels, models, folders = list[str](), dict[str, str](), dict[str, Path]()
        for name in names:
            label, _, model = ("", "", name) if _is_model(name, datasets) else name.partition("=")
            if on and _is_model(model, datasets):
                label = label or name
                models[label] = model
            elif not label and name not in datasets and _is_model(name, datasets):
                raise InputError(f"{name} is a model without scores: name the dataset to score it on with --on")
            else:
                label, folder = _label_and_folder(name, datasets)
                folders |= {label: folder} if folder else {}
            labels.append(label)
        if len(set(labels)) < len(labels):
            raise InputError(TWO_OR_MORE)
        if (given_frames or 0) < 0:
            raise InputError(f"--given-frames {given_frames}: give a number of frames, such as 1")
        chosen = _pairing_options([*folders], given_frames, options)
        pairing = {label: replace(own, common_frames=common_frames) for label, own in chosen.items()}
        return cls(labels, models, folders, pairing, given_frames)

    def without_folders(self) -> list[str]:
        """Returns the labels of the datasets, revisions and models."""
        return [label for label in self.labels if label not in self.folders]


def _is_model(name: str, datasets: list[str]) -> bool:
    """Returns whether the name is a dataset, a checkpoint, a model of the hub, or the folder of a model."""
    if name.partition("@")[0] in datasets or name.startswith(hub.SHARED):
        return True
    return bool(name) and (find_networks(Path(name).expanduser()) / "generator.json").is_file()


def _label_and_folder(name: str, datasets: list[str]) -> tuple[str, Path | None]:
    """Parses LABEL=FOLDER. Anything else has no folder, including an experiment with a name such as lr=0.1."""
    label, equals, text = name.partition("=")
    if "=" in text and not Path(text).expanduser().exists():  # a label such as cfg=7.5
        label, equals, text = name.rpartition("=")
    if name in datasets or not (equals or Path(name).is_dir()) or is_revision(name.rpartition(":")[0] or name):
        return name, None
    if not (label and text):
        scores_only = " of scores" if Path(name, "metrics.json").is_file() else ""
        problem = "lacks its label or its folder" if equals else f"is a folder{scores_only}"
        raise InputError(f"{name} {problem}: name the generated videos of a method as LABEL=FOLDER")
    folder = Path(text).expanduser()
    if not (folder.exists() or is_pattern(folder)):
        raise InputError(f"{name}: there is no folder {folder}: name the one with the videos of {label}")
    return label, folder


def _pairing_options(
    labels: list[str], given_frames: int | None, options: dict[str, Sequence[str]]
) -> dict[str, PairingOptions]:
    """Returns the options of each folder. `options`: the values of each flag, as LABEL=VALUE."""
    values: dict[str, dict[str, Any]] = {label: dict.fromkeys(options) for label in labels}
    for flag, texts in options.items():
        for text in texts:
            label, _, value = text.rpartition("=")
            if label not in labels:
                raise InputError(f"{flag} {text}: write LABEL=VALUE, with the label of a LABEL=FOLDER")
            if flag == "--fit" and value not in FITS:
                raise InputError(f"--fit {text}: choose from {', '.join(FITS)}")
            if flag == "--offset" and not re.fullmatch(r"[-+]?\d+(\.\d+)?", value):
                raise InputError(f"--offset {text}: give a number of frames, such as {label}=1 or {label}=-1")
            values[label][flag] = float(value) if flag == "--offset" else value
    return {
        label: PairingOptions(own["--pair-by"], own["--offset"], own["--fit"], given_frames, prefix=f"{label}=")
        for label, own in values.items()
    }


def is_revision(name: str) -> bool:
    with suppress(DvcException, ValueError):
        return bool(open_revision(name).exists(paths.PARAMS.as_posix()))
    return False
