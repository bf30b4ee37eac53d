import pytest
import torch

from models.losses import reconstruction_term, temporal_warp_term
from pipeline import params
from pipeline.training import setup
from pipeline.training.batch import Batch
from pipeline.training.devices import Devices
from pipeline.training.validation import Validation
from tests.support.tiny_trainings import TINY, VALIDATION, section


@pytest.mark.slow
@pytest.mark.parametrize("each_alone", [False, True])
def test_validation_gives_the_terms_of_the_whole_sequence(folder, each_alone):
    """Without warping, so that each frame counts once in the terms."""
    p = section(generator={**TINY["generator"], "warping": False}, validation={**VALIDATION, "frames": 6})
    p = params.per_frame(p) if each_alone else p
    trainer = setup.vid2vid_trainer(p, folder.kind, Devices("cpu"))
    validation = Validation(folder.windows(p), folder.index.iloc[:1], trainer)
    found = validation.run()

    (clip,) = validation.clips
    clip.p = clip.p.model_copy(update={"window_frames": 6})
    clip.schedule = type(clip.schedule)(clip.p.phases(), 6)
    whole = Batch.from_window(clip[1], clip.schedule[1], trainer.kind, torch.device("cpu"), clip.p)
    with torch.no_grad():
        video = trainer.generator(whole.maps, whole.foreground, None).image[0]
    previous = torch.cat([video[:1], video[:-1]])
    assert found["reconstruction"] == pytest.approx(reconstruction_term([video], whole.real[0]).item(), rel=1e-5)
    warped = temporal_warp_term(video, previous, whole.optical_flow[0], whole.confidence[0])
    assert found["temporal_warp"] == pytest.approx(warped.item(), rel=1e-5)
