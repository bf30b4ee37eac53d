import pandas as pd
import pytest
import torch

from models.losses import total
from models.video_generator import Generated, State
from pipeline import paths
from pipeline.training import diagnostics
from pipeline.training.schedule import Schedule
from tests.support.tiny_trainings import PHASES, section

LEARNING = {
    "discriminators_see": "features",
    "discriminators": True,
    "steps": 40,
    "window_frames": 2,
    "sequence_frames": 2,
}


def test_the_auc_is_the_share_of_pairs_in_which_the_real_patch_scores_higher():
    torch.manual_seed(0)
    real, fake = torch.randint(0, 9, (40,)).float(), torch.randint(0, 7, (30,)).float()
    pairs = real[:, None] - fake
    assert diagnostics.auc(real, fake) == pytest.approx(
        ((pairs > 0).float().mean() + (pairs == 0).float().mean() / 2).item()
    )
    assert diagnostics.auc(real + 10, fake) == 1
    assert diagnostics.auc(fake, fake) == 0.5


def test_the_shares_are_those_of_known_gradients():
    """The gradients of these terms have the norms 3 (of which weights make 6), 1 and 1."""
    image, raw = torch.zeros(1, 1, 3, 1, 1, requires_grad=True), torch.zeros(1, 1, 3, 1, 1, requires_grad=True)
    fake = Generated(image * 1, raw * 1, torch.zeros(1, 1, 2, 1, 1), torch.ones(1, 1, 1, 1, 1), State(None))
    terms = {
        "image_gan": 3 * fake.image[0, 0, 0].sum(),
        "video_gan/1": fake.raw[0, 0, 1].sum(),
        "perceptual": fake.image[0, 0, 2].sum(),
    }
    weights, frames = {"image_gan": 2.0, "video_gan": 1.0, "perceptual": 1.0}, [fake.image, fake.raw]
    norms = {
        source: diagnostics.norm(
            torch.autograd.grad(total(group, weights), frames, retain_graph=True, allow_unused=True)
        )
        for source, group in diagnostics.group_by_source(terms).items()
    }
    assert diagnostics.gradient_shares(norms) == pytest.approx({"image_share": 6 / 8, "video_share/1": 1 / 8})


def test_a_part_that_does_nothing_is_named():
    losses = pd.DataFrame(
        {
            "step": [20, 40],
            "image_auc": [0.9, 0.8],
            "image_share": [0.2, 0.2],
            "video_auc/3": [0.52, 0.5],
            "blend_sharpness": [None, 0.61],
        }
    )
    video, mask = diagnostics.remarks(losses, section())
    assert "video discriminator of stride 3" in video and "0.50" in video
    assert "61%" in mask
    assert diagnostics.remarks(losses[["step", "image_auc", "image_share"]], section()) == []


@pytest.mark.parametrize(("last", "falls"), [(0.3, True), (0.49, False)])
def test_a_test_loss_that_hardly_falls_is_told(last, falls):
    """It falls until two thirds of the longest phase, which follows another one."""
    steps = range(20, 1001, 20)
    losses = pd.DataFrame(
        {"step": steps, "test_perceptual": [0.9 if t <= 300 else 0.5 if t <= 500 else last for t in steps]}
    )
    phases = {"earlier_phases": [{"steps": 100}, {"steps": 600}], "steps": 300}
    assert diagnostics.remarks(losses, section(**phases, discriminators=True)) == []
    remarks = diagnostics.remarks(losses, section(**phases, discriminators=False))
    assert [remark.partition(",")[0] for remark in remarks] == (
        [] if falls else ["The test loss hardly fell after step 500"]
    )
    # too short to tell
    phases["earlier_phases"][1]["steps"] = 400
    assert diagnostics.remarks(losses, section(**phases, discriminators=False)) == []


def test_the_test_loss_is_always_measured_on_the_same_windows():
    schedule = Schedule(section(earlier_phases=[{"steps": 100}], steps=400).phases(), 2)
    due = [schedule[number] for number in range(1, 501) if diagnostics.is_due(schedule[number])]
    windows = [diagnostics.fixed_window_number(step) for step in due]
    assert windows[:5] == [1, 2, 3, 4, 5]
    assert set(windows[5:]) == set(range(101, 109))


@pytest.mark.slow
def test_trainings_log_whether_their_parts_work(folder):
    losses = pd.read_csv(paths.losses(folder.train("balance", **LEARNING)))
    measured = losses.loc[
        losses["step"].isin([20, 40]), ["image_auc", "video_auc", "image_share", "video_share", "mask_decided"]
    ]
    assert losses["test_perceptual"].gt(0).any()
    assert measured.notna().all(axis=None) and measured.ge(0).all(axis=None) and measured.le(1).all(axis=None)


@pytest.mark.slow
def test_at_first_the_generator_does_not_listen(folder):
    losses = pd.read_csv(
        paths.losses(folder.train("ahead", **{**LEARNING, "steps": 6, "discriminators_ahead": 4, "log_every": 1}))
    )
    assert losses["image_real"].notna().all()
    assert losses["image_gan"].notna().tolist() == [False] * 4 + [True] * 2


@pytest.mark.parametrize(
    ("levels", "phase"),
    [
        ((0.6, 0.4, 1.1), "phase 3 of 3"),
        ((0.4, 1.1, 1.0), "phase 2 of 3"),
        ((0.4, 1.1, 0.4), None),  # it has recovered
        ((0.6, 0.4, 0.5), None),
    ],
)
def test_a_large_rise_of_the_test_loss_is_named_with_its_phase(levels, phase):
    p = section(earlier_phases=[{"steps": 200}, {"steps": 200}], steps=40)
    steps = range(20, 441, 20)
    windows = [0.7, 1.3]  # an easy and a hard one
    values = [levels[(step - 1) // 200] * windows[step // 20 % 2] for step in steps]
    remarks = diagnostics.rise_remarks(pd.DataFrame({"step": steps, "test_perceptual": values}), p)
    assert [phase in remark and "train.validation" in remark for remark in remarks] == ([True] if phase else [])


def test_frames_of_another_size_are_not_compared():
    p = section(generator=PHASES["generator"], earlier_phases=[{"scales": 1, "steps": 20}], steps=20)
    assert not diagnostics.rise_remarks(pd.DataFrame({"step": [20, 40], "test_perceptual": [0.2, 0.9]}), p)


def test_a_hard_window_at_the_start_of_a_phase_is_no_rise():
    losses = pd.DataFrame({"step": range(20, 341, 20), "test_perceptual": [*[0.2, *[0.1] * 7] * 2, 0.2]})
    assert not diagnostics.rise_remarks(losses, section(earlier_phases=[{"steps": 320}], steps=20))
