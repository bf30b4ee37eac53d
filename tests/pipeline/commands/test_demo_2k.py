import cv2
import numpy as np
import pytest

import vid2vid
from pipeline import sample_world
from pipeline.__main__ import main
from pipeline.inference.examples import CITY, SEED
from pipeline.io import palettes


@pytest.mark.slow
def test_maps_alone_are_those_of_the_rendered_frames():
    street = {"city": CITY, "seed": 5, "num_frames": 3, "width": 201, "height": 96}
    for maps, frame in zip(sample_world.render_maps(**street), sample_world.render(**street), strict=True):
        assert np.array_equal(maps["label"], frame.label) and np.array_equal(maps["instance"], frame.instance)


@pytest.mark.parametrize("seconds", ["0", "-1", "nan", "601"])
def test_an_impossible_length_is_named(project, seconds):
    with pytest.raises(SystemExit, match=f"--seconds {seconds}: it must be above 0, and at most 600"):
        main(["demo-2k", "--seconds", seconds])


@pytest.mark.slow
def test_the_video_shows_the_labels_beside_a_street_like_the_rendered_one(project):
    main(["demo-2k", "--seconds", "0.13"])
    first, _ = vid2vid.read_video("reports/demo-2k/video.mp4")
    labels, generated = np.hsplit(first, 2)
    (real,) = sample_world.render(city=CITY, seed=SEED, num_frames=1, width=2048, height=1024)
    assert cv2.PSNR(labels, palettes.load("sample_street").paint(real.label)) > 28
    assert cv2.PSNR(generated, real.rgb) > 19
