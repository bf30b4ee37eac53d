import torch

from models.video_generator import Generated, State
from pipeline.io import palettes
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.training.batch import Batch
from pipeline.training.monitor import MAX_FRAMES, preview

HEIGHT, WIDTH, FRAMES = 20, 24, 8


def test_the_rows_show_maps_frames_and_optical_flow():
    """Real frames are black, generated ones white. The predicted flow points to the right, the real one to the left."""
    palette = palettes.load("camvid")
    maps = torch.zeros(1, 2 + FRAMES, palette.num_labels, HEIGHT, WIDTH)
    maps[:, :, 3, :, WIDTH // 2 :] = 1
    real, ones = torch.full((1, FRAMES, 3, HEIGHT, WIDTH), -1.0), torch.ones(1, FRAMES, 1, HEIGHT, WIDTH)
    right = torch.cat([4 * ones, 0 * ones], dim=2)
    batch = Batch(maps, None, real[:, :0], real, -right, ones, {}, torch.zeros(0, 3, dtype=torch.int64))
    picture = preview(
        batch, Generated(-real, 0 * real, right, ones, State(None)), MapKind(LabelCondition(palette)), warping=True
    )
    assert picture.shape == (7 * HEIGHT, MAX_FRAMES * WIDTH, 3)
    assert picture[HEIGHT - 1, -1].tolist() == [128, 64, 128]
    below_names = picture[HEIGHT - 1 :: HEIGHT, -1].tolist()
    assert below_names[1:] == [[0] * 3, [255] * 3, [128] * 3, [255] * 3, [255, 0, 0], [0, 255, 255]]
