import copy
from collections.abc import Iterable

import pandas as pd
import pytest
import torch
from torch import Tensor

from models.losses import total
from models.video_generator import Generated
from pipeline import paths
from pipeline.training import setup
from pipeline.training.batch import StepInput, batches
from pipeline.training.devices import Devices
from pipeline.training.losses import colours_and_motion, generate, loss_components
from tests.support.custom_generators import SCHEDULED
from tests.support.tiny_trainings import PHASES, TINY, section
from tests.support.tiny_trainings import weights as saved_weights


def gradients(weights: Iterable[Tensor]) -> Tensor:
    return torch.cat(
        [torch.zeros_like(weight).flatten() if weight.grad is None else weight.grad.flatten() for weight in weights]
    )


@pytest.mark.slow
@pytest.mark.parametrize("see", ["maps_and_frames", "features"])
def test_one_discriminator_pass_gives_the_gradients_of_two(folder, see, monkeypatch):
    """A step uses the same pass for both losses. The usual way is a second pass on detached frames."""
    p = section(
        generator=PHASES["generator"],
        window_frames=3,
        sequence_frames=3,
        learning_rate=1e-12,
        discriminators_see=see,
        discriminators_ahead=0,
    )
    devices = Devices("cpu")
    trainer = setup.vid2vid_trainer(p, folder.kind, devices)
    trainer.discriminators.eval()  # in training, spectral norm changes a little with each pass
    step, batch = next(batches(folder.windows(p), [1], devices))
    step_input, weights = StepInput(step, batch, None), p.weights.model_dump()

    generator, discriminators = copy.deepcopy(trainer.generator), copy.deepcopy(trainer.discriminators)
    fake = generate(generator, step_input, p)
    detached = Generated(fake.image.detach(), fake.raw.detach(), fake.optical_flow, fake.mask, fake.state)
    for_generator, for_discriminators = (
        [part() for part in loss_components(discriminators, trainer.perceptual, step_input, x, p)]
        for x in (fake, detached)
    )
    total({name: term for losses in for_generator for name, term in losses.generator.items()}, weights).backward()
    discriminators.zero_grad()
    total(
        {name: term for losses in for_discriminators for name, term in losses.discriminators.items()}, weights
    ).backward()

    computed: list[Tensor] = []
    monkeypatch.setattr(
        torch.optim.Adam, "step", lambda self: computed.append(gradients(self.param_groups[0]["params"]))
    )
    terms = trainer.step(step_input, p, devices)[1]()
    assert {"video_gan" if see == "features" else "video_gan/1", "perceptual", "flow_warp"} <= terms.keys()
    for ours, network in zip(computed, (generator, discriminators), strict=True):
        expected = gradients(network.parameters())
        assert (ours - expected).norm() < 1e-3 * expected.norm()


def test_a_first_frame_has_the_same_terms_without_computing_those_of_motion(folder, monkeypatch):
    p, devices = section(window_frames=1, sequence_frames=1, start_from_nothing=1.0), Devices("cpu")
    step_input = StepInput(*next(batches(folder.windows(p), [1], devices)), None)
    assert step_input.is_only_first_frame(p.generator.past_frames)
    fake = generate(setup.vid2vid_trainer(p, folder.kind, devices).generator, step_input, p)
    all_on = p.weights.model_copy(update=dict.fromkeys(type(p.weights).model_fields, 1.0))
    p = p.model_copy(update={"weights": all_on})  # so that optional terms are compared, too
    short = colours_and_motion(step_input, fake, p).generator
    monkeypatch.setattr(StepInput, "is_only_first_frame", lambda *_: False)
    full = colours_and_motion(step_input, fake, p).generator
    assert list(short) == list(full)
    # it counts the frame before blending, too
    torch.testing.assert_close(short, full | {"reconstruction": full["reconstruction"] / 2})


@pytest.mark.slow
def test_the_scale_multiplies_the_learning_rates_of_all_phases_and_optimizers(folder):
    def trained(name, rate, scale):
        earlier = [{"steps": 1, "learning_rate": rate / 2}]
        rates = {"learning_rate": rate, "discriminator_learning_rate": 3 * rate, "learning_rate_scale": scale}
        return saved_weights(folder.train(name, steps=2, earlier_phases=earlier, **rates))

    torch.testing.assert_close(trained("scaled", 0.001, 4.0), trained("higher", 0.004, 1.0), rtol=0, atol=0)


@pytest.mark.slow
def test_the_scale_multiplies_the_rates_of_a_custom_scheduler_once(folder, tmp_path):
    def trained(rate, scale):
        code = SCHEDULED.replace("lr=0.5", f"lr={rate}").replace(
            "LambdaLR(optimizer, lambda step: min(1, step / 4))", "StepLR(optimizer, 1, 0.5)"
        )
        (file := tmp_path / f"scaled_{scale}.py").write_text(code)
        generator = TINY["generator"] | {"file": str(file)}
        out = folder.train(file.stem, generator=generator, steps=3, log_every=1, learning_rate_scale=scale)
        assert pd.read_csv(paths.losses(out))["learning_rate"].tolist() == [0.5, 0.25, 0.125]
        return saved_weights(out)

    torch.testing.assert_close(trained(0.125, 4), trained(0.5, 1), rtol=0, atol=0)
