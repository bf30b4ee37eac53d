"""The model of a portrait: another face drives it."""

from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property

import numpy as np

from pipeline.errors import InputError
from pipeline.inference.map_model import MapModel
from pipeline.inference.model import GivenMaps, Model, Options, StoredClip
from pipeline.inference.segments import report_missing
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.maps.keypoints import face_shape
from pipeline.maps.labels import GivenPalette
from pipeline.preprocessing.clips import scene_cuts
from pipeline.runtime.progress import notice, track
from vid2vid_apps.portrait.animation import Animation
from vid2vid_apps.portrait.driving import Driving, measure_face
from vid2vid_apps.portrait.references import PortraitReferences
from vid2vid_apps.portrait.whole_frame import in_whole_frame


class PortraitModel(MapModel):
    stream = Model.stream

    @cached_property
    def animation(self) -> Animation:
        return Animation(self.generator.network, PortraitReferences.load(self.folder.networks))

    def photographs(self) -> list[str]:
        """Returns sentences for the model card that say which files hold real pictures."""
        return ["The file `references.npz` holds photographs of the person, and one of the room around them."]

    def _translate(self, frames: Iterable[Picture], options: Options) -> Iterator[Picture]:
        references = self.animation.references
        with arrays.temporary_folder() as temporary:
            maps = self.find_maps(frames, temporary, options.face)
            report_missing(maps, "the video")
            driver = measure_face(maps.files()["edges"]["landmarks"][:].astype(np.float64))
            cuts = arrays.reading(temporary / "frames.zip").attributes["cuts"]
        driving, has_face = Driving(references.filmed), np.isfinite(driver).all(axis=1)
        shots = (driver[shot][has_face[shot]] for shot in scene_cuts.shot_ranges(cuts, len(driver)))
        landmarks = np.concatenate([driving.landmarks(shot, shot) for shot in shots if len(shot)])
        if advice := driving.advice():
            notice(advice)
        generated = self.animation.frames(
            landmarks[n] for n in np.maximum(has_face.cumsum() - 1, 0)
        )  # a missing face is held
        yield from track(
            in_whole_frame(generated, references) if options.whole_frame else generated, "generating", len(driver)
        )

    def generate(
        self, maps: GivenMaps, *, seed: int = 0, full_size: bool = False, palette: GivenPalette = ""
    ) -> Iterator[Picture]:
        """Yields a frame for each map.

        The map of a frame is the person's own 68 landmarks, as x and y in pixels of the result.
        """
        landmarks: Iterable[np.ndarray]
        if isinstance(maps, Mapping):
            landmarks = maps["landmarks"]
        else:
            landmarks = (frame["landmarks"] if isinstance(frame, Mapping) else frame for frame in maps)
        return self.animation.frames(
            face_shape.from_pixels(_checked_landmarks(points), self.animation.side) for points in landmarks
        )

    def _generate_clip(self, clip: StoredClip, frames: range, *_: object) -> Iterator[Picture]:
        """Yields the frames of a clip. It shows the portrait's own face, so its landmarks are used as they are."""
        side = arrays.reading(clip.folder / "frames.zip")["rgb"].shape[1]
        landmarks = clip.maps.files()["edges"]["landmarks"].take(frames)
        return self.animation.frames(face_shape.from_pixels(landmarks, side))


def _checked_landmarks(points: np.ndarray) -> np.ndarray:
    if np.shape(points) != (68, 2) or not np.isfinite(points).all():
        raise InputError(
            "a portrait needs 68 landmarks (x, y) for each frame, without NaN, "
            f"but these have the shape {np.shape(points)}"
        )
    return np.asarray(points, np.float64)
