"""The segmentation network, which labels each pixel of a frame.

It is DeepLabV3, a small trained head on a frozen DINOv2 or EfficientNet-Lite0, or a finished network.
"""

import json
from collections.abc import Sequence
from dataclasses import dataclass, replace
from math import isqrt
from pathlib import Path
from typing import cast

import numpy as np
import torch
from jaxtyping import Float, Int64, UInt8
from safetensors.torch import load_file, save_file
from torch import Tensor, nn
from torch.nn import functional as F

from pipeline.io.palettes import VOID, Palette
from pipeline.params.preprocessing import FINE, GOOGLE_EFFICIENTNET
from pipeline.preprocessing.segmenter import between_frames, deeplabv3, hypercolumns, patches
from pipeline.preprocessing.segmenter.metadata import METADATA_KEY, read_metadata
from pipeline.preprocessing.segmenter.pretrained_network import PretrainedNetwork
from pipeline.vision.label_scaling import limit_frame, upscale_labels
from pipeline.weights.networks import imagenet

MEAN = (123.675, 116.28, 103.53)
"""The mean of the colours of ImageNet (RGB, 0..255). The networks get frames that are normalised with it."""
DEVIATION = (58.395, 57.12, 57.375)
"""The standard deviation of the colours of ImageNet (RGB, 0..255)."""

LEVELS = (24, 40, 112, 320)
"""Number of channels of each output of EfficientNet-Lite0."""


class FrozenFeatures(nn.Module):
    """EfficientNet-Lite0, which is not trained.

    The perceptual loss uses another network (MobileNetV2), so that a generator cannot be trained to please this one.
    """

    def __init__(self, weights: str) -> None:
        super().__init__()
        self.network = imagenet.efficientnet_lite0(weights=weights)
        self.register_load_state_dict_pre_hook(FrozenFeatures._keep_weights)  # type: ignore[no-untyped-call]

    def _keep_weights(self, state: dict[str, Tensor], prefix: str, *_: object) -> None:
        """Ignores the copy of the weights in a checkpoint, which may have other names."""
        for name in [name for name in state if name.startswith(prefix)]:
            del state[name]
        state.update(self.state_dict(prefix=prefix))

    def train(self, mode: bool = True) -> FrozenFeatures:
        """Always stays in evaluation mode."""
        return super().train(False)

    def forward(self, image: Float[Tensor, "b 3 h w"]) -> dict[str, list[Float[Tensor, "b _ _ _"]]]:
        return {"out": self.network(image)}


class Head(nn.Module):
    """Upscales and adds up what it learns from each level, from the smallest to the largest: a quarter of the image."""

    def __init__(self, num_classes: int, width: int = 64) -> None:
        super().__init__()
        # momentum=None: the mean over all batches
        norms = [nn.BatchNorm2d(channels, affine=False, momentum=None) for channels in LEVELS]
        self.levels = nn.ModuleList(
            [nn.Sequential(norm, nn.Dropout(0.2), nn.Conv2d(norm.num_features, width, 1)) for norm in norms]
        )
        self.last = nn.Sequential(nn.BatchNorm2d(width), nn.ReLU(), nn.Conv2d(width, num_classes, 3, padding=1))

    def forward(self, features: list[Float[Tensor, "b _ _ _"]]) -> Float[Tensor, "b n h w"]:
        *larger, total = [level(level_features) for level, level_features in zip(self.levels, features, strict=True)]
        for finer in reversed(larger):
            total = finer + _resize(total, finer.shape[-2:])
        return self.last(total)


@dataclass(frozen=True)
class Segmenter:
    """A network that labels the pixels of frames, with everything that is needed to use it."""

    network: nn.Module
    """Has one output channel for each learned class, in the order of the palette."""
    palette: Palette
    architecture: str
    """A value of `segmentation_model.architecture`, or transformers for a PretrainedNetwork."""
    enlarge: float
    """Frames are upscaled by this factor for the network. Labels keep the original size."""
    efficientnet: str = GOOGLE_EFFICIENTNET
    """The name of the weights of EfficientNet-Lite0, if the network has one. A checkpoint records it as `backbone`."""
    max_side: int | None = None
    """`predict` downscales frames to this shorter side, and upscales their labels."""
    saved_submodule = ""
    """The name of the submodule that a checkpoint has. Empty for the whole network."""

    @classmethod
    def untrained(
        cls, architecture: str, palette: Palette, enlarge: float, device: str, efficientnet: str = GOOGLE_EFFICIENTNET
    ) -> Segmenter:
        """Returns a model with random weights, except in the frozen EfficientNet-Lite0."""
        if architecture == "efficientnet_lite0":  # the submodules have the same names as in torchvision's models
            backbone = FrozenFeatures(efficientnet)
            network: nn.Module = nn.ModuleDict({"backbone": backbone, "classifier": Head(len(palette.learned))})
        else:
            network = deeplabv3.build(architecture, len(palette.learned))
        return cls(network.to(device), palette, architecture, enlarge, efficientnet)

    @staticmethod
    def linear(backbone: patches.PatchFeatures, palette: Palette, layer: patches.PatchClassifier) -> Segmenter:
        """Returns a model of DINOv2 and a layer that `patches.fit_classifier` has made."""
        network = nn.ModuleDict({"backbone": backbone, "classifier": layer}).requires_grad_(False)
        return PatchSegmenter(network.to(layer.weight.device), palette, "dinov2", enlarge=1.0)

    @classmethod
    def load(cls, path: Path, device: str) -> Segmenter:
        """Loads a checkpoint that `save` has written, for inference."""
        metadata = read_metadata(path)
        if metadata["architecture"] == "transformers":
            pretrained = PretrainedNetwork.from_packed(path, metadata["settings"], metadata["channels"])
            return cls(
                pretrained.to(device).requires_grad_(False),
                Palette(**metadata["palette"]),
                "transformers",
                metadata["enlarge"],
                max_side=metadata.get("max_side"),
            )
        weights, palette = load_file(path), Palette(**metadata["palette"])
        if metadata["architecture"] == "dinov2":
            side = isqrt(len(weights["bias"]) // len(palette.learned))  # 1 in older checkpoints
            segmenter = cls.linear(
                patches.PatchFeatures(),
                palette,
                patches.PatchClassifier(patches.FEATURES, len(palette.learned), side).to(device),
            )
        else:
            kind = FineSegmenter if metadata["architecture"] in FINE else cls
            efficientnet = metadata.get("backbone", GOOGLE_EFFICIENTNET)
            segmenter = kind.untrained(metadata["architecture"], palette, metadata["enlarge"], device, efficientnet)
        segmenter.network.get_submodule(segmenter.saved_submodule).load_state_dict(weights)
        segmenter.network.eval().requires_grad_(False)
        return replace(segmenter, max_side=metadata.get("max_side"))

    def save(self, path: Path) -> None:
        metadata = {"architecture": self.architecture, "palette": self.palette.as_attributes(), "enlarge": self.enlarge}
        metadata |= {"backbone": self.efficientnet, "max_side": self.max_side}
        weights = self.network.get_submodule(self.saved_submodule).state_dict()
        if isinstance(self.network, PretrainedNetwork):
            weights, metadata["settings"] = self.network.packed()
            metadata["channels"] = self.network.channels
        weights = {name: weight.cpu().contiguous() for name, weight in weights.items()}
        save_file(weights, path, metadata={METADATA_KEY: json.dumps(metadata, sort_keys=True)})

    def logits(self, rgb: UInt8[np.ndarray, "b h w 3"], *, successive: bool = False) -> Float[Tensor, "b n h w"]:
        """Returns float32 logits in the original size of the frames.
        Those of DINOv2 or a PretrainedNetwork can be any scores.

        `successive`: the frames follow each other in a video, so that DINOv2 need not see all.
        """
        return _resize(self._outputs(rgb), rgb.shape[1:3])

    def _outputs(self, rgb: UInt8[np.ndarray, "b h w 3"]) -> Float[Tensor, "b n _ _"]:
        if isinstance(self.network, PretrainedNetwork):
            return self.network(rgb).float()
        logits: Tensor = self.network.classifier(self.network.backbone(self.images(rgb))["out"])  # type: ignore[operator]
        return logits.float()

    @torch.inference_mode()
    def predict(
        self, rgb: UInt8[np.ndarray, "b h w 3"], precision: str = "float32", *, successive: bool = False
    ) -> UInt8[np.ndarray, "b h w"]:
        """Returns label ids. `successive`: see `logits`."""
        small = np.stack([limit_frame(frame, self.max_side) for frame in rgb])
        with torch.autocast(self.device.type, torch.bfloat16, enabled=precision == "bfloat16"):
            channel = self.logits(small, successive=successive).argmax(dim=1)
        labels = np.array(self.palette.learned, np.uint8)[channel.cpu().numpy()]
        return np.stack([upscale_labels(label, rgb.shape[1:3]) for label in labels])

    def images(self, rgb: UInt8[np.ndarray, "b h w 3"]) -> Float[Tensor, "b 3 height width"]:
        """Upscales and normalises frames for the network."""
        return _resize(normalise_frames(rgb, self.device), [round(side * self.enlarge) for side in rgb.shape[1:3]])

    @property
    def device(self) -> torch.device:
        return next(self.network.parameters()).device

    def labels_to_channels(self, label: UInt8[np.ndarray, "*shape"]) -> Int64[Tensor, "*shape"]:
        """Converts label ids to the numbers of the output channels. Classes that are not learned become VOID."""
        table = np.full(256, VOID, np.int64)
        table[self.palette.learned] = np.arange(len(self.palette.learned))
        return torch.from_numpy(table[label])


class PatchSegmenter(Segmenter):
    """A linear layer on the patches of DINOv2.

    A checkpoint has only the layer, because DINOv2 is in a file of its own.
    """

    saved_submodule = "classifier"

    def logits(self, rgb: UInt8[np.ndarray, "b h w 3"], *, successive: bool = False) -> Float[Tensor, "b n h w"]:
        shares = between_frames.scores(rgb, self._outputs) if successive else self._outputs(rgb)
        return patches.sharpen(shares, torch.from_numpy(rgb).to(self.device).movedim(-1, 1) / 255)

    def _outputs(self, rgb: UInt8[np.ndarray, "b h w 3"]) -> Float[Tensor, "b n _ _"]:
        outputs = super()._outputs(rgb)  # older layers, of side 1, give shares instead of logits
        return outputs if self.network.get_submodule("classifier").side == 1 else outputs.softmax(dim=1)


class FineSegmenter(Segmenter):
    """A classifier of hypercolumns. A checkpoint lacks the frozen networks, which are in files of their own."""

    saved_submodule = "classifier"

    @classmethod
    def untrained(
        cls, architecture: str, palette: Palette, enlarge: float, device: str, efficientnet: str = GOOGLE_EFFICIENTNET
    ) -> FineSegmenter:
        with_dinov2 = architecture == "fine_dinov2"
        backbone = hypercolumns.Hypercolumns(enlarge, with_dinov2=with_dinov2, efficientnet=efficientnet)
        classifier = hypercolumns.PixelClassifier(backbone.channels, len(palette.learned))
        network = nn.ModuleDict({"backbone": backbone, "classifier": classifier})
        return cls(network.to(device), palette, architecture, enlarge, efficientnet)

    @property
    def backbone(self) -> hypercolumns.Hypercolumns:
        return cast(hypercolumns.Hypercolumns, self.network.backbone)

    @property
    def classifier(self) -> hypercolumns.PixelClassifier:
        return cast(hypercolumns.PixelClassifier, self.network.classifier)

    def _outputs(self, rgb: UInt8[np.ndarray, "b h w 3"]) -> Float[Tensor, "b n _ _"]:
        images = (normalise_frames(frame[None], self.device) for frame in rgb)  # one by one, to save memory
        return torch.cat([self.classifier.all_pixels(self.backbone(image)).float() for image in images])


def normalise_frames(rgb: UInt8[np.ndarray, "b h w 3"], device: torch.device | str) -> Float[Tensor, "b 3 h w"]:
    """Converts frames to what networks expect that were trained on ImageNet."""
    mean, deviation = to_device(torch.tensor([MEAN, DEVIATION]), device)
    return ((to_device(torch.tensor(rgb), device) - mean) / deviation).movedim(-1, 1)


def to_device(values: Tensor, device: torch.device | str) -> Tensor:
    """Copies through pinned memory, because an ordinary copy waits for all earlier work of the GPU."""
    return values.pin_memory().to(device, non_blocking=True) if torch.device(device).type == "cuda" else values


def _resize(image: Float[Tensor, "b c h w"], size: Sequence[int]) -> Float[Tensor, "b c height width"]:
    if tuple(image.shape[-2:]) == tuple(size):
        return image
    return F.interpolate(image, size=list(size), mode="bilinear", align_corners=False)
