"""Segmentation models of transformers, such as SegFormer and Mask2Former, in a folder of `save_pretrained`."""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import numpy as np
import torch
from jaxtyping import Float, UInt8
from safetensors.torch import load_file
from torch import Tensor, nn
from torch.nn import functional as F

from pipeline.errors import InputError, as_input_error
from pipeline.weights.hub import MASK_ARCHITECTURES, SETTINGS, read_architecture

WEIGHTS = "model.safetensors"

UNUSED = (".swin.layernorm.", ".fusion_stage.layers.0.residual_layer1.")
"""Layers of Swin and DPT that do not change the scores. Many published files have no weights for them."""


class PretrainedNetwork(nn.Module):
    """Finds some of the classes that the model knows."""

    def __init__(self, folder: Path, channels: Sequence[int] | None = None) -> None:
        """Loads the model in `folder`. `channels`: the numbers of the classes to find; None = all."""
        super().__init__()
        of_queries = read_architecture(folder) in MASK_ARCHITECTURES
        auto = "AutoModelForUniversalSegmentation" if of_queries else "AutoModelForSemanticSegmentation"
        self.network, self.processor = from_folder(folder, auto, "segmentation")
        if getattr(self.processor, "do_center_crop", False):  # shrink the whole frame to this size, to label all of it
            self.processor.size, self.processor.do_center_crop = self.processor.crop_size, False
        names = self.network.config.id2label
        self.names = [names[n] for n in range(len(names))]
        self.channels = list(range(len(self.names)) if channels is None else channels)

    @classmethod
    def from_packed(cls, weights: Path, settings: dict[str, str], channels: Sequence[int]) -> PretrainedNetwork:
        """Inverts `packed`. `weights` is a file with the tensors."""
        with TemporaryDirectory() as folder:
            for name, text in settings.items():
                (Path(folder) / name).write_text(text, encoding="utf-8")
            (Path(folder) / WEIGHTS).symlink_to(weights.resolve())
            return cls(Path(folder), channels)

    def packed(self) -> tuple[dict[str, Tensor], dict[str, str]]:
        """Returns what `save_pretrained` writes: the tensors, and SETTINGS as text.

        Their names are those on the hub, which all versions of transformers can read.
        """
        with TemporaryDirectory() as folder:
            self.network.save_pretrained(folder, max_shard_size="1TB")
            self.processor.save_pretrained(folder)
            tensors = load_file(Path(folder) / WEIGHTS)
            return tensors, {name: (Path(folder) / name).read_text(encoding="utf-8") for name in SETTINGS}

    def forward(self, rgb: UInt8[np.ndarray, "b h w 3"]) -> Float[Tensor, "b k rows columns"]:
        """Returns scores, in the size of the frames or smaller."""
        device = self.network.device
        inputs = self.processor(images=torch.from_numpy(rgb).movedim(-1, 1).to(device), return_tensors="pt")
        output = self.network(pixel_values=inputs["pixel_values"].to(device))
        if "logits" in output:
            return output.logits[:, self.channels]
        classes = output.class_queries_logits.softmax(dim=-1)[..., self.channels]
        masks = F.interpolate(output.masks_queries_logits, rgb.shape[1:3], mode="bilinear").sigmoid()
        return torch.einsum("bqk,bqhw->bkhw", classes, masks)


def from_folder(
    folder: Path, auto: str, task: str, auto_processor: str = "AutoImageProcessor", dtype: Any = torch.float32
) -> tuple[Any, Any]:
    """Returns a network and its processor. `auto` and `auto_processor` name the classes that load them."""
    import transformers  # takes seconds

    with _quiet(transformers.logging), as_input_error(f"{folder}: transformers cannot load this model"):
        only_data = {"use_safetensors": True, "trust_remote_code": False, "use_kernels": False}  # no code from the hub
        load = getattr(transformers, auto).from_pretrained
        network, loading_info = load(folder, dtype=dtype, output_loading_info=True, **only_data)
        processor = getattr(transformers, auto_processor).from_pretrained(folder, trust_remote_code=False)
    used = {name for name, _ in network.named_parameters() if not any(layer in name for layer in UNUSED)}
    if missing := loading_info["missing_keys"] & used:
        raise InputError(f"{folder} has no weights for {min(missing)}: it has not been trained for {task}")
    return network, processor


@contextmanager
def _quiet(logging: Any) -> Iterator[None]:
    """Hides the warnings and progress bars of transformers, but only in this block."""
    with ExitStack() as restore:
        restore.callback(logging.set_verbosity, logging.get_verbosity())
        if logging.is_progress_bar_enabled():
            restore.callback(logging.enable_progress_bar)
        logging.set_verbosity_error()
        logging.disable_progress_bar()
        yield
