"""Files with the names and shapes of NVIDIA's published generators. The published files themselves are not tested."""

import numpy as np
import pytest
import torch
import yaml

from pipeline.commands import nvidia_import
from pipeline.commands.pretrained import synthesize
from pipeline.errors import InputError
from pipeline.inference.generator import TrainedGenerator
from tests.models.conftest import parity, relative_error  # noqa: F401
from tests.support.tiny_generators import reference_maps


@pytest.fixture
def published(tmp_path, parity):  # noqa: F811
    """Two scales, for four labels and instances."""
    file = parity("sequence")
    for scale in (0, 1):
        torch.save(file.under(f"weights.G{scale}"), tmp_path / f"latest_net_G{scale}.pth")
    classes = [
        {"id": id_, "name": str(id_), "colour": [id_, 0, 0], "thing": id_ == 2, "foreground": id_ == 2}
        for id_ in range(4)
    ]
    (tmp_path / "four.yaml").write_text(yaml.safe_dump({"classes": classes, "void": [255]}))
    return tmp_path


def test_an_imported_model_makes_the_frames_of_the_published_code(published, parity, relative_error, capsys):  # noqa: F811
    nvidia_import.run(published, published / "model", str(published / "four.yaml"))
    assert "--maps FOLDER --first-frames IMAGES" in capsys.readouterr().out
    generator, file = TrainedGenerator(published / "model", "cpu"), parity("sequence")
    maps = reference_maps(file, "chunk0")[:, :3]
    with torch.no_grad():
        frame, _ = generator.network.step(
            maps, maps[:, -1, 2:3], generator.network.start(file.tensors["input.real"][:, :2])
        )
    assert relative_error(frame.image, file.tensors["chunk0.fake"][:, 0]) < 1e-4
    labels = [np.zeros((32, 48), np.uint8)] * 2
    assert synthesize(published / "model", labels, [label.astype(np.uint16) for label in labels]).shape == (
        2,
        32,
        48,
        3,
    )


def test_messages_say_what_is_missing(published):
    with pytest.raises(InputError, match=r"maps of 5 channels, but the palette cityscapes has 35 labels"):
        nvidia_import.run(published, published / "model", "cityscapes")
    (published / "latest_net_G0.pth").unlink()
    with pytest.raises(InputError, match=r"needs latest_net_G0.pth.*it has latest_net_G1.pth"):
        nvidia_import.run(published, published / "model", "cityscapes")
    torch.save({"weight": torch.zeros(1)}, published / "latest_net_G0.pth")
    with pytest.raises(InputError, match=r"not generators of NVIDIA/vid2vid"):
        nvidia_import.run(published, published / "model", "cityscapes")
    assert not (published / "model").exists()
