"""The real SAM 2, on a made-up ball before a wall, and on a real face."""

from collections.abc import Iterator, Sequence

import cv2
import numpy as np
import pytest
import torch
from safetensors.torch import load_file

from pipeline import weights
from pipeline.io.video import Video
from tests.support.scene import RED, wall
from vid2vid_apps.shared.sam2 import int8
from vid2vid_apps.shared.sam2.model import MEAN, STD
from vid2vid_apps.shared.shots import LOST, Shot
from vid2vid_apps.shared.tracking import memory_bank
from vid2vid_apps.shared.tracking.mask_track import MaskTrack
from vid2vid_apps.shared.tracking.selector import Selector

pytestmark = pytest.mark.slow


def ball_at(x: int, side: int = 384) -> tuple[np.ndarray, np.ndarray]:
    """Returns a frame and the ball's pixels."""
    pixels = cv2.circle(np.zeros((side, side), np.uint8), (x, side // 2), side // 8, 1, -1) > 0
    rgb = cv2.resize(wall(0, 0), (side, side))
    rgb[pixels] = RED
    return rgb, pixels


def overlap(one: np.ndarray, other: np.ndarray) -> float:
    return float((one & other).sum() / (one | other).sum())


@torch.inference_mode()
def published(frames: Sequence[np.ndarray], mask: np.ndarray) -> list[np.ndarray]:
    """Returns the logits of SAM 2 in transformers for all frames but the first."""
    from transformers import Sam2VideoConfig, Sam2VideoInferenceSession, Sam2VideoModel

    side = memory_bank.SIDE
    config = Sam2VideoConfig()
    config.image_size = config.prompt_encoder_config.image_size = side
    config.vision_config.backbone_feature_sizes = [[side // stride] * 2 for stride in (4, 8, 16)]
    config.memory_attention_rope_feat_sizes = [side // 16] * 2
    model = Sam2VideoModel.from_pretrained(
        None, config=config, state_dict=load_file(weights.path_of("sam2.1-hiera-tiny"))
    ).eval()
    session = Sam2VideoInferenceSession(video_height=side, video_width=side, dtype=torch.float32)
    session.add_mask_inputs(session.obj_id_to_idx(1), 0, torch.from_numpy(mask)[None, None].float())
    session.obj_with_new_inputs = [1]
    expected = [
        model(session, frame=torch.from_numpy((rgb - MEAN) / STD).movedim(-1, 0)).pred_masks[0, 0] for rgb in frames
    ]

    return [logits.numpy() for logits in expected[1:]]


def own(frames: Sequence[np.ndarray], mask: np.ndarray) -> Iterator[np.ndarray]:
    memory = memory_bank.MemoryBank(frames[0], mask, "cpu")
    for rgb in frames[1:]:
        prediction = memory.predict(rgb)
        memory = memory.with_frame(prediction)
        yield prediction.logits


def test_the_memory_bank_computes_the_same_as_a_session_of_transformers(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(int8, "HAS_INT8", False)
    monkeypatch.setattr(memory_bank, "_load", memory_bank._load.__wrapped__)  # not the cached network
    frames, masks = zip(*(ball_at(x, memory_bank.SIDE) for x in (100, 120, 140)), strict=True)
    for actual, expected in zip(own(frames, masks[0]), published(frames, masks[0]), strict=True):
        assert np.abs(actual - expected).max() < 0.3  # transformers keeps memories as bfloat16


@pytest.mark.skipif(not int8.HAS_INT8, reason="this processor computes in float32")
def test_8_bits_follow_a_real_face_as_the_published_network_does() -> None:
    video = Video(weights.path_of("demo-face"))
    frames = [
        memory_bank.resized_by_side(rgb, memory_bank.SIDE, memory_bank.SIDE) for rgb in video.read(range(260, 320))
    ][::10]
    mask = Selector(frames[0])(memory_bank.SIDE / 2, memory_bank.SIDE / 2) > 0
    assert 0.01 < mask.mean() < 0.8
    overlaps = [
        overlap(actual > 0, expected > 0)
        for actual, expected in zip(own(frames, mask), published(frames, mask), strict=True)
    ]
    assert min(overlaps) > 0.98


def test_a_smaller_part_of_a_person_is_the_face() -> None:
    selector = Selector(next(iter(Video(weights.path_of("demo-face")).read(range(260, 261)))))
    face = selector.smaller(np.maximum(selector(380.0, 190.0), selector(320.0, 200.0)), 380.0, 190.0) > 127
    # her cheek, her eyes, and not her hair
    assert face[190, 380] and face[127, 395] and face[127, 500] and not face[200, 320]


def test_a_clicked_ball_is_followed_out_of_the_picture_and_back() -> None:
    frames, masks = zip(*map(ball_at, (90, 50, 10, -100, -100, 290, 270)), strict=True)
    clicked = Selector(frames[0])(90.0, 192.0)
    outlines = MaskTrack({0: clicked}, Shot(range(len(frames)), lambda part: frames[part.start : part.stop]))
    assert list(outlines.follow()) == list(range(len(frames)))
    assert min(overlap(outlines.mask(t) > 0, masks[t]) for t in (0, 1, 2, 5, 6)) > 0.9
    assert not outlines.mask(4).any()
    assert [t for t in range(6) if outlines.coverage(t) < LOST] == [5]
