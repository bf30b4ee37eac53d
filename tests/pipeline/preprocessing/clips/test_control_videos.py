import pytest

from pipeline.preprocessing.clips.control_videos import find_controls


@pytest.mark.parametrize(
    ("footage", "controls"),
    [
        (["a.mp4"], ["a_depth.mp4", "a-Canny.mkv", "a.pose.mp4", "a_depth_anything.mp4", "depth_a.mp4"]),
        (["train/1.mp4"], ["control/1.mp4", "depth_videos/1.mp4", "poses/1_pose.mp4"]),
        (["scene/rgb.mp4", "b_rgb.mp4"], ["scene/depth.mp4", "b_normals.mp4"]),
        (["pose/videos/a.mp4"], ["pose/dwpose/a.mp4"]),
        (["yoga_pose.mp4", "mask/party.mp4", "pur.mp4", "purpose.mp4"], []),
        (["Normal/1.mp4", "Abnormal/1.mp4", "with_mask/1.mp4", "tree_pose/1.mp4"], []),
        (["videos/yoga_pose.mp4"], ["depth/yoga_pose.mp4"]),
    ],
)
def test_a_control_has_the_name_of_a_map_and_of_its_footage(footage, controls):
    assert find_controls([*footage, *controls], ())[0] == controls
