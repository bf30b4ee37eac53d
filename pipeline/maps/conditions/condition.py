"""The interface of a kind of input. The defaults suit an image with one or more channels from 0 to 255."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar, Literal, NamedTuple

import cv2
import numpy as np
from jaxtyping import Bool

from pipeline import params
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.maps.conditions.preprocessing import Preprocessing, for_new_video
from pipeline.maps.conditions.transform import Frames, Transform
from pipeline.maps.keypoints.pose_map import DroppedBodyParts
from pipeline.vision import visualize

TrainingStatistics = dict[str, np.ndarray]
"""What a model remembers of its training, such as the face or body. An exported model has it in usual.npz."""


class FileFormat(NamedTuple):
    """How an export writes each frame of an array."""

    folder: str
    """After `train_` or `test_`."""
    ending: str
    write: Callable[[Path, np.ndarray], None]


@dataclass(frozen=True)
class Condition:
    """One kind of map as the input of a generator: how it is stored, augmented, drawn, and found in a new video."""

    stage = ""
    """The stage that stores the maps, as STAGE.zip."""
    name = ""
    """The name of the maps in dictionaries, and of the stored array."""
    title = ""
    """For captions and messages. Empty if the maps only add to others, and have no picture or control video."""
    encoding: ClassVar[Literal["levels", "classes", "borders", "values"]] = "levels"
    """How tensors.py makes channels: values divided by 255, one channel for each id, one with the borders between
    ids, or values scaled by a range."""
    finder: ClassVar[str]
    """The backend that finds the maps in a new video, if the dataset read them from its raw data."""
    shows_person: ClassVar[bool] = False

    @property
    def channels(self) -> int:
        return 1

    @property
    def body_channels(self) -> int:
        """The number of first channels that are 0 where nobody is."""
        return 0

    @property
    def averaged_channels(self) -> int:
        """The number of first channels that are averaged for a coarse generator, which keeps thin lines.

        The others are subsampled, because they are ids, or so smooth that averaging them would only take time.
        """
        return 0 if self.encoding in ("classes", "borders") else self.channels

    @property
    def distance_channels(self) -> range:
        """The channels that hold distances to lines."""
        return range(0)

    @property
    def channel_name(self) -> str:
        """Fine-tuning keeps the weights of the channels with the same name."""
        return str(self)

    @property
    def cache_key(self) -> str:
        """Names all that the results of `read` and `augment` depend on, apart from their arguments."""
        return self.name

    def __str__(self) -> str:
        return self.title

    # Stored maps and models

    @classmethod
    def from_file(cls, file: arrays.ArrayFile) -> Condition | None:
        """Returns the condition whose maps a file of the stage has, or None if it has another kind."""
        return cls()

    def read(self, file: arrays.ArrayFile, frames: Sequence[int], dropped: DroppedBodyParts) -> np.ndarray:
        return file[self.name].take(frames)

    def description(self) -> dict[str, Any]:
        """Returns JSON values for generator.json."""
        return {self.stage: self.channels}

    @classmethod
    def from_description(cls, description: dict[str, Any]) -> Condition | None:
        """Returns the condition that generator.json describes, or None if the model does not see this kind."""
        return cls() if description.get(cls.stage) == cls().channels else None

    def file_formats(self) -> dict[str, FileFormat]:
        """Returns the stored arrays that exports write, if they are there."""
        return {
            self.name: FileFormat(self.stage, ".png", lambda path, frame_map: visualize.save(path, frame_map[..., 0]))
        }

    # Training and pictures

    def blank(self, height: int, width: int) -> np.ndarray:
        """Returns the map of a frame that shows nothing."""
        return np.zeros((height, width, self.channels), np.uint8)

    def augment(self, maps: Frames, transform: Transform) -> np.ndarray:
        """Crops, scales and flips the maps of a training sequence."""
        return transform.maps(maps)

    def salient_pixels(self, frame_map: np.ndarray) -> Bool[np.ndarray, "h w"]:
        """Returns the pixels that viewers look at most, for `train.refiner.focus`."""
        return np.zeros(frame_map.shape[:2], bool)

    def draw(self, frame_map: np.ndarray) -> list[Picture]:
        """Returns layers of a picture of one map. Black is transparent."""
        return [cv2.cvtColor(frame_map[..., 0], cv2.COLOR_GRAY2RGB)]

    # New videos

    def stages(self, entry: params.Entry) -> dict[str, params.Backend]:
        """Returns the stages that find the maps in a new video, in their order, with their settings."""
        return {self.stage: for_new_video(getattr(entry, self.stage), self.finder)}

    def frame_size(self, aspect_ratio: float, preprocessing: Preprocessing) -> tuple[int, int]:
        """Returns the width and height at which the maps of a video are found.

        The video keeps its shape, and gets the shorter side of the training.
        """
        short = min(preprocessing.width, preprocessing.height)
        long = 2 * round(short * max(aspect_ratio, 1 / aspect_ratio) / 2)
        return (long, short) if aspect_ratio > 1 else (short, long)

    def training_statistics(self, dataset: str, source: params.Source) -> TrainingStatistics:
        """Returns what `fit` and a camera need to know of the training."""
        return {}

    def fit(
        self, new_maps: arrays.ArrayFile, preprocessing: Preprocessing, statistics: TrainingStatistics, out: Path
    ) -> str | None:
        """Adapts the maps of a new video to the training, if this kind needs that.

        It then writes them to the file `out`, and returns a sentence that says how. Otherwise, it returns None.

        frames.zip in the same folder has the frames, and the attribute `cuts`.
        """
        return None
