"""Rewrites layers of a generator, so that ONNX Runtime computes the same frames more exactly or faster."""

from collections import defaultdict
from pathlib import Path
from typing import Any

import numpy as np
import torch
import torch.nn.functional as F
from jaxtyping import Float
from torch import Tensor, nn

from models.blocks import InstanceNorm


class ExportedNorm(nn.Module):
    """Instance normalization for ONNX Runtime."""

    def __init__(self, norm: InstanceNorm | nn.BatchNorm2d, *, fast: bool) -> None:
        """Wraps `norm`. With `fast`, it uses ONNX Runtime's own operator.

        That operator adds up all pixels in one float32 sum, which is less exact than PyTorch.
        """
        super().__init__()
        self.fast = fast
        self.affine = (norm.weight, norm.bias) if norm.weight is not None and norm.bias is not None else None

    def forward(self, x: Float[Tensor, "1 c h w"]) -> Float[Tensor, "1 c h w"]:
        normalized = F.instance_norm(x) if self.fast else _normalize(x)
        if self.affine is None:
            return normalized
        scale, bias = self.affine
        return normalized * scale[:, None, None] + bias[:, None, None]


def _normalize(x: Float[Tensor, "1 c h w"]) -> Float[Tensor, "1 c h w"]:
    centred = x - _mean(x)
    return centred * (_mean(centred * centred) + 1e-5).rsqrt()


def _mean(x: Float[Tensor, "1 c h w"]) -> Float[Tensor, "1 c 1 1"]:
    return x.mean(3, keepdim=True).mean(2, keepdim=True)


def with_exported_norms(network: nn.Module, *, fast: bool) -> nn.Module:
    """Replaces the normalizations of `network`.

    Those of published weights use the statistics of the frame, like instance norms.
    """
    for module in list(network.modules()):
        for name, child in list(module.named_children()):
            if isinstance(child, InstanceNorm) or (isinstance(child, nn.BatchNorm2d) and child.training):
                setattr(module, name, ExportedNorm(child, fast=fast))
    return network


def translations() -> dict[Any, Any]:
    """Returns ONNX code for the operators of a refiner that ONNX Runtime's own are slow for."""
    from onnxscript import ir  # slow to import
    from onnxscript import opset18 as op

    def bicubic(x: Any, output_size: Any, align_corners: bool, scale_factors: list[float]) -> Any:
        rows, columns = (
            F.interpolate(torch.eye(side)[None, None], scale_factor=(factor, 1), mode="bicubic")[0, 0].numpy()
            for side, factor in zip(x.shape[2:], scale_factors, strict=True)
        )
        wide = op.MatMul(x, op.Constant(value=ir.tensor(columns.T.copy())))
        return op.MatMul(op.Constant(value=ir.tensor(rows)), wide)

    def unshuffle(x: Any, downscale_factor: int) -> Any:  # each Transpose moves only one axis
        (batch, channels, height, width), n = x.shape, downscale_factor
        rows = op.Transpose(op.Reshape(x, [-1, width // n, n]), perm=[0, 2, 1])
        planes = op.Transpose(op.Reshape(rows, [-1, height // n, n * n, width // n]), perm=[0, 2, 1, 3])
        return op.Reshape(planes, [batch, channels * n * n, height // n, width // n])

    return {torch.ops.aten.upsample_bicubic2d.vec: bicubic, torch.ops.aten.pixel_unshuffle.default: unshuffle}


def join_convolutions(path: Path) -> None:
    """Replaces the convolutions of an ONNX file that have the same input by one.

    ONNX Runtime computes 8 or 16 output channels at once.
    So the heads for the picture, the flow and the mask together take as long as one.
    """
    import onnx  # slow to import

    model = onnx.load(path)
    stored = {field.name: onnx.numpy_helper.to_array(field) for field in model.graph.initializer}
    nodes, alike = list(model.graph.node), defaultdict(list)
    for node in nodes:
        has_groups = any(field.name == "group" and field.i > 1 for field in node.attribute)
        if (
            node.op_type == "Conv"
            and not has_groups
            and len(node.input) == 3
            and all(name in stored for name in node.input[1:])
        ):
            alike[node.input[0], stored[node.input[1]].shape[1:], str(node.attribute)].append(node)
    for group in (group for group in alike.values() if len(group) > 1):
        first, name = group[0], f"{group[0].output[0]}_joined"
        weights, biases = ([stored[node.input[n]] for node in group] for n in (1, 2))
        stored[f"{name}_weight"], stored[f"{name}_bias"] = np.concatenate(weights), np.concatenate(biases)
        stored[f"{name}_sizes"] = np.array([len(bias) for bias in biases], np.int64)
        split = onnx.helper.make_node("Split", [name, f"{name}_sizes"], [node.output[0] for node in group], axis=1)
        first.input[1:], first.output[:] = [f"{name}_weight", f"{name}_bias"], [name]
        nodes = [node for node in nodes if node not in group[1:]]
        nodes.insert(nodes.index(first) + 1, split)
    used = {name for node in nodes for name in node.input}
    constants = [onnx.numpy_helper.from_array(values, name) for name, values in stored.items() if name in used]
    model.graph.CopyFrom(
        onnx.helper.make_graph(nodes, model.graph.name, model.graph.input, model.graph.output, constants)
    )
    onnx.save(model, path)
