"""Everything that the evaluation and the report read, written without a training or synthesis."""

from collections.abc import Mapping
from pathlib import Path

import numpy as np
import pandas as pd

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.io import arrays
from pipeline.preprocessing.dataset import dataset
from pipeline.vision import visualize
from tests.support.mapped_clips import HEIGHT, WIDTH, MappedClips

FRAMES = 6
TWO_CLIPS = {"drive-1": FRAMES, "drive-2": FRAMES}
EVALUATION = params.Evaluate(stride=1, pairs=3, video_network=None)
NOISE = {"synthesize": 4, "methods/vid2vid-1": 4, "methods/covst-1": 24}
"""The synthesized frames are the real ones with noise of up to this value."""


class SynthesizedClips(MappedClips):
    def __init__(self, root: Path, test_clips: Mapping[str, int] = TWO_CLIPS, given_frames: int = 0) -> None:
        """`test_clips`: numbers of frames."""
        super().__init__(root, {"labels"})
        self.add("drive-0", "train", FRAMES)
        for clip, num_frames in test_clips.items():
            self.add(clip, "test", num_frames)
            attributes = {"given_frames": given_frames, "libraries": {"numpy": "2.4.6"}}
            for stage, noise in NOISE.items():
                real = self.frames("clips", clip)
                fake = np.clip(
                    real + np.random.default_rng(noise).integers(-noise, noise + 1, real.shape), 0, 255
                ).astype(np.uint8)
                self.write(clip, stage, "frames", attributes, [{"rgb": rgb} for rgb in fake])
        for split in ("train", "test"):
            inputs = {"maps": self.maps(), "optical_flow": self.folder("optical_flow")}
            dataset.run_split(
                split,
                self.folder("clips"),
                **inputs,
                p=params.Dataset(exclude=[], min_frames=1),
                context=StageContext(self.folder("dataset")),
            )
        steps = np.arange(10, 210, 10)
        pd.DataFrame({"step": steps, "image_gan": np.exp(-steps / 80)}).to_csv(
            paths.losses(self.folder("train")), index=False
        )
        for step in (50, 100, 150, 200):
            visualize.save(
                paths.preview(self.folder("train"), step), np.full((3 * HEIGHT, 4 * WIDTH, 3), step, np.uint8)
            )

    def folders(self, *stages: str) -> dict[str, Path]:
        return {stage: self.folder(stage) for stage in stages}

    def frames(self, stage: str, clip: str) -> np.ndarray:
        return arrays.reading(self.folder(stage) / clip / "frames.zip")["rgb"][:]
