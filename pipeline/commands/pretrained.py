"""Use a trained generator from Python, and export it to share it."""

import shutil
import zlib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import numpy as np
from jaxtyping import Integer, UInt8
from safetensors.torch import load_file, save

from pipeline.engine.checkpoints.named_models import find_model, load
from pipeline.errors import InputError
from pipeline.inference import examples, provenance
from pipeline.inference.folder import (
    CARD,
    CARD_PICTURE,
    FIRST_FRAMES,
    LABELLER,
    PREPROCESSING_FILE,
    REFERENCES,
    STATISTICS_FILE,
    ModelFolder,
)
from pipeline.inference.generator import TrainedGenerator, TrainedImageGenerator, is_custom, read_kind
from pipeline.io import outputs
from pipeline.runtime.hashing import file_sha256
from pipeline.runtime.progress import notice

CHECKSUM = "\n<!-- checksum of the exported card: "


def synthesize(
    model: str | Path,
    labels: Sequence[UInt8[np.ndarray, "h w"]],
    instances: Sequence[Integer[np.ndarray, "h w"]] | None = None,
    device: str = "cpu",
    seed: int = 0,
) -> UInt8[np.ndarray, "t h w 3"]:
    """Generates one frame for each label map.

    `model` is the folder of a trained generator. The generator.json in it lists the label ids and their classes.
    `instances` has a different number on each object. Without it, each connected region of a class is one.
    `seed` changes how the instances look, if the generator was trained with `train.appearance`.
    """
    maps: dict[str, Sequence[np.ndarray]] = {"label": labels}
    if instances is not None:
        maps["instance"] = [instance.astype(np.uint16) for instance in instances]
    return np.stack(list(load(model, device).generate(maps, seed=seed)))


@outputs.clean_up_on_signals()
def export(train: str | Path | ModelFolder, folder: Path) -> None:
    """Copies the generator from `train`, the output folder of a training, to `folder`, with weights as float16.

    It adds what is needed to compute the generator's input maps from a new video, such as the segmentation model.

    The generator of the stage train_image_generator makes single frames, and has files with other names.
    """
    model = train if isinstance(train, ModelFolder) else find_model(train)
    with exporting(model, folder):
        pass


@contextmanager
def exporting(model: ModelFolder, folder: Path) -> Iterator[Path]:
    """Yields a temporary folder with the exported model. With all that the block adds, it then moves to `folder`."""
    if folder.resolve() == model.networks.resolve():
        raise InputError(f"{folder} is the trained model itself: choose another folder")
    old_card = _card_files(folder)
    has_new_card = False
    with outputs.writing_folder(folder, lambda out: _exported_files(out, _stem(model), with_card=has_new_card)) as new:
        _write(model, new)
        yield new
        if has_new_card := (new / CARD).is_file():
            card = (new / CARD).read_text(encoding="utf-8")
            (new / CARD).write_text(card + _checksum(card), encoding="utf-8")
    if old_card and not has_new_card:
        notice(f"warning: {folder / CARD} is unchanged, so it may describe the model that was there before")


def _checksum(card: str) -> str:
    return f"{CHECKSUM}{zlib.crc32(card.encode()):08x} -->\n"


def _card_files(folder: Path) -> set[str]:
    """Returns the files of an exported model card. An edited card belongs to the user, as any other README does."""
    text = (folder / CARD).read_text(encoding="utf-8", errors="replace") if (folder / CARD).is_file() else ""
    if not any(phrase in text for phrase in ("tags: [vid2vid,", "vid2vid synthesize --model")):
        return set()
    card, has_checksum, _ = text.partition(CHECKSUM)  # cards of releases before 0.18 have none
    own = set() if has_checksum and text != card + _checksum(card) else {CARD}
    return own | {CARD_PICTURE} if f"]({CARD_PICTURE})" in text else own


def _stem(model: ModelFolder) -> str:
    return "image_generator" if (model.networks / "image_generator.json").is_file() else "generator"


def _write(model: ModelFolder, out: Path) -> None:
    stem = _stem(model)
    if has_own_code := is_custom(model.networks):
        kind = read_kind(model.networks)
    else:
        kind = (TrainedGenerator if stem == "generator" else TrainedImageGenerator)(model.networks, "cpu").kind
    assert kind
    out.mkdir()
    shutil.copyfile(model.networks / f"{stem}.json", out / f"{stem}.json")
    weights = load_file(model.networks / f"{stem}.safetensors")
    if not has_own_code:  # its buffers, such as a noise schedule, may need their precision
        weights = {name: weight.half() for name, weight in weights.items()}
    (out / f"{stem}.safetensors").write_bytes(save(weights))  # `save_file` raises no OSError on a full disk
    if stem == "generator":
        if first_frames := model.first_frames:
            _write(ModelFolder.find(first_frames), out / FIRST_FRAMES)
        model.complete(kind, out)


def _exported_files(folder: Path, stem: str, *, with_card: bool = False) -> list[str] | None:
    """Returns the files that belong to the model in `folder`, or None if it has none."""
    if not outputs.read_marker(folder / f"{stem}.json", ["generator", "maps"]):
        return None
    weights = [f"{stem}.json", f"{stem}.safetensors"]
    if stem != "generator":
        return weights
    names = [*weights, PREPROCESSING_FILE, STATISTICS_FILE, LABELLER, REFERENCES, examples.FILE, provenance.FILE]
    names += [f"{FIRST_FRAMES}/image_generator.{ending}" for ending in ("json", "safetensors")]
    if with_card:
        names += _card_files(folder)
    record = outputs.read_marker(folder / provenance.FILE, ["own_files"]) or {}
    for name, sha256 in record.get("own_files", {}).items():
        copy = f"{provenance.OWN_FILES}/{name}"
        if (folder / copy).is_file() and file_sha256(folder / copy) == sha256:  # an edited copy is not deleted
            names.append(copy)
    return names
