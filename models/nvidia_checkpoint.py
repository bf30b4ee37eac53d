"""Renames the weights of NVIDIA's published vid2vid generators for `load_state_dict`."""

from torch import Tensor

Weights = dict[str, Tensor]
"""Weights by name, as in a state_dict."""

GENERATOR_MODULES = {
    "model_down_seg": "maps_encoder",
    "model_down_img": "past_encoder",
    "model_res_img": "decoder",
    "model_up_img": "decoder",
    "model_final_img": "head",
    "model_res_flow": "motion.decoder",
    "model_up_flow": "motion.decoder",
    "model_final_flow": "motion.flow_head",
    "model_final_w": "motion.mask_head",
    "indv_down": "foreground.encoder",
    "indv_res": "foreground.encoder",
    "indv_up": "foreground.decoder",
    "indv_final": "foreground.head",
}

RUNNING_STATISTICS = (".running_mean", ".running_var", ".num_batches_tracked")

CONTINUES = {"model_up_img": "model_res_img", "model_up_flow": "model_res_flow", "indv_res": "indv_down"}
"""Published module -> the one before it. Our networks have both in one sequence of layers."""


def generator_weights(published: Weights) -> Weights:
    """Converts one scale of vid2vid's generator: `latest_net_G0.pth`, `latest_net_G1.pth`, ..."""
    return rename_layers(published, GENERATOR_MODULES, CONTINUES)


def video_generator_weights(published: list[Weights]) -> Weights:
    """Converts all scales of vid2vid's generator, coarsest first, for `VideoGenerator`."""
    scales = [generator_weights(scale) for scale in published]
    return {f"scales.{index}.{name}": tensor for index, scale in enumerate(scales) for name, tensor in scale.items()}


def rename_layers(published: Weights, modules: dict[str, str], continues: dict[str, str]) -> Weights:
    """Gives the published weights the names of our layers.

    `model_up_img.3.weight` becomes `decoder.N.weight`, where N is 3 + the number of layers in `model_res_img`.
    """
    renamed = {}
    for name, tensor in without_unused_statistics(published).items():
        module, index, rest = name.split(".", 2)
        offset = _count_layers(published, continues[module]) if module in continues else 0
        renamed[f"{modules[module]}.{int(index) + offset}.{rest.replace('conv_block', 'layers')}"] = tensor
    return renamed


def _count_layers(published: Weights, module: str) -> int:
    """Counts the layers of a module. Each convolution is followed by norm and ReLU; the first also has a padding."""
    names = [name for name in published if name.startswith(f"{module}.")]
    blocks = {name.split(".")[1] for name in names if "conv_block" in name}
    convolutions = [name for name in names if "conv_block" not in name and published[name].ndim == 4]
    return len(blocks) + 3 * len(convolutions) + (1 if convolutions else 0)


def without_unused_statistics(published: Weights) -> Weights:
    """Leaves out the running statistics of instance norms, which the published code does not use.

    Only batch norms have a `weight`.
    """
    return {
        name: tensor
        for name, tensor in published.items()
        if not name.endswith(RUNNING_STATISTICS) or f"{name.rpartition('.')[0]}.weight" in published
    }
