"""Models on the Hugging Face hub: finds their commit, size and licence, and downloads them once.

They are models that `save_pretrained` of transformers has written, or hf:OWNER/MODEL: a model of vid2vid that somebody
shares. Settings in params.yaml also name the commit, OWNER/MODEL@COMMIT, so that later runs use the same one.
"""

import json
import logging
import re
from collections.abc import Collection
from dataclasses import dataclass
from fnmatch import fnmatch
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pipeline.errors import InputError, as_input_error
from pipeline.io import outputs
from pipeline.runtime import log

if TYPE_CHECKING:
    from huggingface_hub import ModelInfo

SITE = "https://huggingface.co/"
TIMEOUT_SECONDS = 20

SHARED = "hf:"
"""Names of models of vid2vid begin with it, so that they are not taken for folders."""

NAME = rf"(?:{SHARED})?\w[\w.-]*/\w[\w.-]*"
SETTINGS = ("config.json", "preprocessor_config.json")
FILES = (
    *(*SETTINGS, "model.safetensors", "model.safetensors.index.json", "model*-of-*.safetensors"),
    *("generation_config.json", "processor_config.json", "video_preprocessor_config.json", "chat_template.j*"),
    *("tokenizer*.json", "tokenizer.model", "vocab.*", "merges.txt", "added_tokens.json", "special_tokens_map.json"),
    *("generator.json", "generator.safetensors", "image_generator.json", "image_generator.safetensors", "example.npz"),
    *("made_by.json", "finding.json", "usual.npz", "references.npz", "segmentation_model/network.safetensors"),
    *("first_frames/image_generator.json", "first_frames/image_generator.safetensors"),
)
"""What is downloaded: first the files of transformers, then those of vid2vid.
Other formats of weights can run code when they are read."""

CONVERTER = "SFconvertbot"
"""The hub's own program. It offers safetensors to the owners of models without them, as a pull request."""

MASK_ARCHITECTURES = ("Mask2FormerForUniversalSegmentation", "MaskFormerForInstanceSegmentation")
"""Architectures that find masks, each with a class. Others have scores for each class and pixel."""


@dataclass(frozen=True)
class HubModel:
    name: str
    """OWNER/MODEL@COMMIT"""
    architecture: str
    """The name of its class in transformers, or an empty string."""
    licence: str
    files: dict[str, int]
    """The names and sizes of FILES."""

    def __str__(self) -> str:
        return f"{SITE}{self.name.partition('@')[0]} ({sum(self.files.values()) / 1e6:.1f} MB, licence: {self.licence})"


def is_pinned(name: str) -> bool:
    """Returns whether this is OWNER/MODEL@COMMIT."""
    return re.fullmatch(f"{NAME}@[0-9a-f]{{40}}", name) is not None


def find(name: str) -> HubModel:
    """Asks the hub about OWNER/MODEL, which is its newest commit, or OWNER/MODEL@REVISION."""
    from huggingface_hub import HfApi, get_session  # takes a second
    from huggingface_hub.errors import RepositoryNotFoundError, RevisionNotFoundError

    api = HfApi()
    model, _, revision = name.removeprefix(SHARED).partition("@")
    # for get_repo_discussions, which has no such argument and would wait forever
    get_session().timeout = TIMEOUT_SECONDS
    with as_input_error(f"{name}: the Hugging Face hub cannot be asked"):
        try:
            info = api.model_info(model, revision=revision or None, files_metadata=True, timeout=TIMEOUT_SECONDS)
            if not revision and not _has_weights(_file_sizes(info)):
                offers = api.get_repo_discussions(
                    model, author=CONVERTER, discussion_type="pull_request", discussion_status="open"
                )
                if offer := next(iter(offers), None):
                    info = api.model_info(
                        model, revision=offer.git_reference, files_metadata=True, timeout=TIMEOUT_SECONDS
                    )
            files = _file_sizes(info)
        except RepositoryNotFoundError, RevisionNotFoundError:
            raise InputError(
                f"{name}: there is no such folder, and no such model that everybody may use on the Hugging Face hub"
            ) from None
    architecture, *_ = (info.config or {}).get("architectures") or [""]
    card: Any = info.card_data or {}
    licence = card.get("license_name") or card.get("license") or "not stated"
    return HubModel(f"{model}@{info.sha}", architecture, str(licence), files)


def download(name: str, folder: Path) -> None:
    """Saves OWNER/MODEL@COMMIT in a new folder."""
    from huggingface_hub import hf_hub_download  # takes a second

    hub_model = find(name)
    if not _has_weights(hub_model.files):
        raise InputError(f"{name} has no weights in the format safetensors: choose another model")
    model, _, commit = name.removeprefix(SHARED).partition("@")
    log.write(logging.INFO, f"downloading {hub_model}", "stderr")
    with as_input_error(f"{name}: the download failed"), outputs.replacing(folder) as new:
        for file in hub_model.files:
            outputs.link_or_copy(Path(hf_hub_download(model, file, revision=commit)).resolve(), new / file)


def require_usable(model: object, files: Collection[str], architecture: str) -> None:
    """Raises InputError unless the model labels pixels and has safe weights."""
    if not architecture.endswith("ForSemanticSegmentation") and architecture not in MASK_ARCHITECTURES:
        kind = f"is a {architecture}" if architecture else "is not a model of transformers"
        raise InputError(
            f"{model} {kind}: choose a SegFormer, UperNet, DPT, BEiT, MobileViT, "
            "MaskFormer or Mask2Former for segmentation"
        )
    if not _has_weights(files):
        raise InputError(
            f"{model} has no weights in the format safetensors, and others are not read, because they can run code"
        )
    if missing := set(SETTINGS) - set(files):
        raise InputError(f"{model} has no {min(missing)}, which says how to prepare frames: choose another model")


def read_architecture(folder: Path) -> str:
    """Returns the architecture of a model in a folder, if it is usable."""
    with as_input_error(f"{folder} is not a model that `save_pretrained` has written"):
        architecture, *_ = json.loads((folder / SETTINGS[0]).read_bytes()).get("architectures") or [""]
        require_usable(folder, [file.name for file in folder.iterdir()], architecture)
    return str(architecture)


def _file_sizes(info: ModelInfo) -> dict[str, int]:
    from huggingface_hub import get_hf_file_metadata, hf_hub_url

    def size_in_header(file: str) -> int | None:  # some mirrors of the hub list no sizes
        address = hf_hub_url(info.id, file, revision=info.sha)
        return get_hf_file_metadata(address, timeout=TIMEOUT_SECONDS).size if _has_weights([file]) else 0

    return {
        file.rfilename: file.size or size_in_header(file.rfilename) or 0
        for file in info.siblings or []
        if any(fnmatch(file.rfilename, pattern) for pattern in FILES)
    }


def _has_weights(files: Collection[str]) -> bool:
    return any(name.endswith(".safetensors") for name in files)
