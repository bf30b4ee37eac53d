from typing import Any

import numpy as np
import pytest
import torch

from models.discriminator import square_crops
from pipeline.training import setup
from pipeline.training.batch import Batch, StepInput, start_of_sequence
from pipeline.training.devices import Devices
from pipeline.training.discriminators import FACE, patch_input
from pipeline.training.losses import generate, loss_components
from pipeline.training.windows import Windows
from tests.support.tiny_trainings import TINY, Folder, section, terms, weights

NO_FOREGROUND = {"generator": {**TINY["generator"], "foreground": False}}
FACES = {**NO_FOREGROUND, "face_discriminator": {"width": 4, "layers": 2, "scales": 1, "side": 0.25}}
FACE_TERMS = {f"face_{name}" for name in ("gan", "feature_matching", "real", "fake")}
UNCHANGED = {"flip": 0.0, "scale_range": [1.0, 1.0], "crop": None, "spacing": [1], "drop_parts": 0.0}


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Folder:
    return Folder(tmp_path_factory.mktemp("dancers"), {"iuv"})


def windows(folder: Folder, **changes: Any) -> Windows:
    p = section(**FACES, **{"batch_size": 2, "window_frames": 3, "sequence_frames": 6, "steps": 100, **changes})
    return folder.windows(p)


@pytest.mark.slow
@pytest.mark.parametrize("change", [{}, {"scale_range": [1.0, 1.5]}, {"crop": [16, 16]}, {"spacing": [2]}], ids=str)
def test_face_positions_are_those_of_the_heads_in_the_maps(folder, change):
    """In the first channel of the maps, the head has the value 255."""
    data, compared = windows(folder, augmentation=UNCHANGED | change), 0
    height, width = data[1]["real"].shape[2:4]
    for number in range(1, 13):
        window = data[number]
        maps = window["pose"][:, 2:, ..., 0].flatten(0, 1).numpy()
        for head, (x, y) in zip(maps == 255, window["faces"].flatten(0, 1).tolist(), strict=True):
            rows, columns = np.nonzero(head)
            if not len(rows):
                assert (x, y) == (-1, -1)
            elif rows.min() > 0 and rows.max() < height - 1 and columns.min() > 0 and columns.max() < width - 1:
                # whole
                assert (x, y) == pytest.approx(
                    ((columns.min() + columns.max()) / 2, (rows.min() + rows.max()) / 2), abs=1
                )
                compared += 1
    assert compared > 3 or change == {"crop": [16, 16]}


def test_the_discriminator_sees_only_frames_with_a_face(folder):
    data, devices = windows(folder), Devices("cpu")
    batch = Batch.from_window(data[1], data.schedule[1], folder.kind, devices.device, data.p)
    step_input = StepInput(data.schedule[1], batch, None)
    trainer = setup.vid2vid_trainer(data.p, folder.kind, devices)
    seen = patch_input(FACE, step_input, generate(trainer.generator, step_input, data.p), data.p)
    real, side = torch.cat([batch.maps[:, 2:], batch.real], dim=2).flatten(0, 1), 8
    assert seen.weight == len(batch.faces) / len(real)
    assert torch.equal(torch.cat([seen.maps, seen.real], dim=1), square_crops(real, batch.faces, side))


@pytest.mark.slow
def test_without_faces_the_discriminator_does_not_change_the_result(tmp_path):
    headless = Folder(tmp_path, {"iuv"}, headless="abc")
    on, off = headless.train("on", **FACES), headless.train("off", **NO_FOREGROUND)
    assert terms(on) - terms(off) == FACE_TERMS
    torch.testing.assert_close(weights(on), weights(off), rtol=0, atol=0)


def test_it_can_wait_for_the_second_scale_and_see_only_blended_frames(folder):
    face = {**FACES["face_discriminator"], "sees_raw": False, "from_scales": 2}
    generator, devices = {**NO_FOREGROUND["generator"], "scales": 2}, Devices("cpu")
    p = section(face_discriminator=face, generator=generator, earlier_phases=[{"scales": 1, "steps": 1}])
    trainer, versions = setup.vid2vid_trainer(p, folder.kind, devices), []
    for number in (1, 2):
        step_input = start_of_sequence(folder.windows(p), number, devices)
        parts = loss_components(trainer.discriminators, None, step_input, generate(trainer.generator, step_input, p), p)
        versions.append({name: len(output.fakes) for part in parts for name, output in part().outputs.items()})
    assert versions == [{"image": 2}, {"image": 2, "face": 1}]
