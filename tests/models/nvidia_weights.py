"""Renames the weights of those networks of NVIDIA that only the comparisons with its code load."""

from models.nvidia_checkpoint import Weights, rename_layers, without_unused_statistics


def discriminator_weights(published: Weights) -> Weights:
    """An image or video discriminator. Scale 0 is the coarsest in the published weights, but the finest here."""
    published = without_unused_statistics(published)
    # scale0_layer1.0.weight -> 0, 1.0.weight
    layers = [name.removeprefix("scale").split("_layer") for name in published]
    finest = max(int(scale) for scale, _ in layers)
    return {
        f"scales.{finest - int(scale)}.layers.{layer}": x
        for (scale, layer), x in zip(layers, published.values(), strict=True)
    }


def global_image_generator_weights(published: Weights) -> Weights:
    """pix2pixHD's global generator, or its feature encoder."""
    return rename_layers(published, {"model": "layers"}, {})


def local_image_generator_weights(published: Weights) -> Weights:
    """pix2pixHD's local enhancer with its global part."""
    return rename_layers(published, {"model": "trunk", "model1_1": "stem", "model1_2": "layers"}, {})
