import runpy
from pathlib import Path

import cv2
import numpy as np
import pytest
import torch

from models.warp import warp
from pipeline import params
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.preprocessing.backends.optical_flow import opencv_dis, ptlflow, torchvision_raft
from pipeline.preprocessing.backends.optical_flow._network import measure_with
from pipeline.preprocessing.optical_flow import confidence, measure_motions, run_clip
from pipeline.vision.warping import sample_at


def texture(height=64, width=96, seed=0):
    """Returns smooth noise."""
    noise = np.random.default_rng(seed).integers(0, 256, (height, width, 3)).astype(np.uint8)
    return cv2.GaussianBlur(noise, (0, 0), 2.0) // 2 + np.uint8(60)


def made(folder, frames, scale):
    p = params.OpticalFlow(backend="opencv_dis", options={"preset": "medium"}, strides=[1, 3], scale=scale)
    arrays.write(folder / "frames.zip", {}, rgb=frames)
    (folder / "out").mkdir()
    run_clip(folder, p, StageContext(folder / "out"))
    return arrays.reading(folder / "out" / "optical_flow.zip")


@pytest.mark.parametrize("scale", [1.0, 0.37, 1.6])
def test_camera_motion_is_found_at_every_stride_and_scale(tmp_path, scale):
    """The camera moves by (2, 1) pixels per frame."""
    wide = cv2.GaussianBlur(texture(220, 320), (0, 0), 2.0)
    frames = [wide[20 + t :, 20 + 2 * t :][:131, :217] for t in range(4)]
    result = made(tmp_path, frames, scale)
    for k in (1, 3):
        flow, trust = (result[f"{name}_{k}"] for name in ("optical_flow", "confidence"))
        assert (flow.shape, flow.dtype, trust.dtype) == ((4, 131, 217, 2), np.float16, np.uint8)
        assert not flow[:k].any() and not trust[:k].any()  # there is no earlier frame
        inner = flow[3][24:-24, 24:-24].astype(np.float32)
        np.testing.assert_allclose(np.median(inner, axis=(0, 1)), [2 * k, k], atol=0.1)
        np.testing.assert_array_equal(inner % 0.0625, 0)
        if scale == 1:
            assert (trust[3][24:-24, 24:-24] >= 128).mean() > 0.9


def test_sampling_equals_warping_in_the_model():
    random = np.random.default_rng(3)
    image, flow = (
        random.random((20, 30, 3)).astype(np.float32),
        random.integers(-80, 81, (20, 30, 2)).astype(np.float32) / 16,
    )
    position = np.stack(np.meshgrid(np.arange(30), np.arange(20)), axis=-1).astype(np.float32) + flow
    expected = warp(torch.from_numpy(image).permute(2, 0, 1)[None], torch.from_numpy(flow).permute(2, 0, 1)[None])
    np.testing.assert_allclose(sample_at(image, position), expected[0].permute(1, 2, 0), atol=1e-4)


def test_without_motion_confidence_equals_the_mask_of_vid2vid():
    random = np.random.default_rng(4)
    earlier = random.integers(0, 256, (40, 50, 3)).astype(np.uint8)
    frame = (earlier + random.normal(0, 12, earlier.shape)).clip(0, 255).astype(np.uint8)
    still = np.zeros((40, 50, 2), np.float32)
    mask = np.square((frame / 127.5 - 1) - (earlier / 127.5 - 1)).sum(axis=-1) < 0.02
    assert 0.1 < mask.mean() < 0.9
    np.testing.assert_array_equal(confidence(frame, earlier, still, still) >= 128, mask)
    np.testing.assert_array_equal(confidence(frame, earlier, still) >= 128, mask)


def test_without_a_round_trip_flow_is_measured_once_and_only_colours_count():
    pairs = []

    def far_away(source, target):
        pairs.append(len(source))
        return np.full((*source.shape[:3], 2), 50, np.float32)

    _, second = measure_motions(far_away, iter(np.zeros((2, 8, 8, 3), np.uint8)), [1], round_trip=False)
    assert pairs == [1] and second[1].confidence.min() == 255


def test_confidence_falls_with_the_forward_backward_distance_and_is_0_outside_the_frame():
    frame, there, back = (
        np.zeros((4, 40, 3), np.uint8),
        np.zeros((4, 40, 2), np.float32),
        np.zeros((4, 40, 2), np.float32),
    )
    back[..., 0] = np.arange(40) / 10
    np.testing.assert_array_equal(confidence(frame, frame, there, back)[0] >= 128, np.arange(40) <= 10)
    there[..., 0] = 3
    np.testing.assert_array_equal(confidence(frame, frame, there, -there)[0], np.where(np.arange(40) < 37, 255, 0))


def known_pair(shared_data: Path, scene: str) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Returns two frames and the true flow from the first to the second."""
    folder, first, second, truth = {
        "whale": ("middlebury_rubberwhale", "frame10.png", "frame11.png", "flow10.flo"),
        "chairs": ("flyingchairs", "0000001-img0.ppm", "0000001-img1.ppm", "0000001-gt.flo"),
    }[scene]
    data = shared_data / "flow_gt" / folder
    images = [cv2.cvtColor(cv2.imread(str(data / name)), cv2.COLOR_BGR2RGB) for name in (first, second)]
    return images[0], images[1], cv2.readOpticalFlow(str(data / truth))


def end_point_error(measure, first, second, truth):
    distance = np.linalg.norm(measure(first[None], second[None])[0] - truth, axis=-1)
    return float(distance[(np.abs(truth) < 1e9).all(axis=-1)].mean())  # larger values mean unknown


@pytest.mark.parametrize(("preset", "whale", "chairs"), [("ultrafast", 0.6, 2.4), ("medium", 0.25, 1.7)])
def test_opencv_dis_is_close_to_the_truth(shared_data, preset, whale, chairs):
    """Zero flow has errors of 1.3 and 4.5."""
    assert end_point_error(opencv_dis.build(preset), *known_pair(shared_data, "whale")) < whale
    assert end_point_error(opencv_dis.build(preset), *known_pair(shared_data, "chairs")) < chairs


@pytest.mark.slow
def test_raft_is_close_to_the_truth_and_equal_in_both_libraries(shared_data):
    """ptlflow updates the flow 32 times."""
    first, second, truth = (image[101:292, 203:410] for image in known_pair(shared_data, "whale"))
    weights = str(shared_data / "weights" / "raft-small.pth")
    one, other = (
        ptlflow.build("raft_small", "cpu", weights),
        torchvision_raft.build("raft_small", "cpu", weights, updates=32),
    )
    np.testing.assert_allclose(one(first[None], second[None]), other(first[None], second[None]), atol=1e-3)
    assert end_point_error(other, first, second, truth) < 0.4
    bfloat16 = torchvision_raft.build("raft_small", "cpu", weights, precision="bfloat16")
    assert end_point_error(bfloat16, first, second, truth) < 0.4


@pytest.mark.slow
def test_torchvision_loads_the_weights_of_the_authors_of_raft(tmp_path):
    import ptlflow as collection

    torch.manual_seed(0)
    torch.save(
        {f"module.{name}": weight for name, weight in collection.get_model("raft").state_dict().items()},
        tmp_path / "a.pth",
    )
    source, target = np.random.default_rng(0).integers(0, 256, (2, 1, 128, 136, 3)).astype(np.uint8)
    expected = ptlflow.build("raft", "cpu", str(tmp_path / "a.pth"))(source, target)
    raft = torchvision_raft.build("raft_large", "cpu", str(tmp_path / "a.pth"), updates=32)
    np.testing.assert_allclose(raft(source, target), expected, atol=1e-3 * np.abs(expected).max())


@pytest.mark.slow
def test_correlations_in_chunks_equal_those_of_ptlflow_and_keep_their_positions_in_bfloat16():
    from ptlflow.models.flownet import submodules as flownet
    from ptlflow.utils import correlation

    ptlflow.import_ptlflow()
    original = runpy.run_path(correlation.__file__)
    torch.manual_seed(0)
    features = torch.randn(2, 1, 32, 6, 300).bfloat16()  # bfloat16 lacks the odd numbers above 256
    flow = torch.randn(1, 2, 6, 300)
    with torch.autocast("cpu", torch.bfloat16):
        of_flownet = flownet.correlate(*features)
        of_others = correlation.IterSpatialCorrelationSampler(patch_size=21, dilation_patch=2)(*features)
        translated = correlation.IterTranslatedSpatialCorrelationSampler(patch_size=9)(*features, flow)
    exact = features.float()
    expected = original["iter_spatial_correlation_sample"](*exact, patch_size=21, dilation_patch=2)
    assert torch.equal(of_others, expected)
    assert torch.equal(of_flownet, expected.flatten(1, 2) / 32)
    assert torch.equal(translated, original["iter_translated_spatial_correlation_sample"](*exact, flow, patch_size=9))


@pytest.mark.slow
def test_flownet2_keeps_its_positions_when_it_warps_with_bfloat16():
    from ptlflow.models.flownet.flownet2 import FlowNet2

    ptlflow.import_ptlflow()
    columns = torch.arange(2048.0).expand(1, 1, 3, 2048)
    with torch.autocast("cpu", torch.bfloat16):
        warped = FlowNet2.warp(None, columns, torch.zeros(1, 2, 3, 2048, dtype=torch.bfloat16))
    torch.testing.assert_close(warped[..., 1, 1:-1], columns[..., 1, 1:-1], atol=0.01, rtol=0)


def test_a_network_gets_one_pair_at_a_time():
    def network(source, target):
        assert len(source) == 1
        return 255 * (target - source)[:, :2]

    frames = np.stack([texture(seed=0), texture(seed=1)])
    flows = measure_with(network, stride=8, device="cpu", precision="float32")(frames, frames[::-1].copy())
    np.testing.assert_allclose(flows, (frames[::-1].astype(int) - frames)[..., :2], atol=1e-4)


@pytest.mark.slow
def test_other_weights_and_unknown_networks_are_refused(shared_data):
    weights = str(shared_data / "weights" / "raft-small.pth")
    with pytest.raises(InputError, match=r"raft-small.pth does not fit RAFT"):
        torchvision_raft.build("raft_large", "cpu", weights)
    with pytest.raises(InputError, match="ptlflow has no raft_smal"):
        ptlflow.build("raft_smal", "cpu", weights)
