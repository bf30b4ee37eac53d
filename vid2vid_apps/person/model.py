"""The model of a cut-out person.
It generates a box around them, before a screen of one colour, and puts that into their scene.

If it has references, real frames replace the generated person: see bending.py.
"""

from collections.abc import Callable, Iterator
from contextlib import nullcontext
from dataclasses import replace
from functools import cached_property
from itertools import chain, count
from pathlib import Path

import numpy as np

from pipeline.inference.folder import REFERENCES
from pipeline.inference.map_model import MapModel
from pipeline.inference.video_maps import read_cuts
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.conditions.pose import fit_poses
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.preprocessing.clips.fit import with_bars
from pipeline.runtime.frame_lists import format_frames
from pipeline.runtime.progress import notice
from vid2vid_apps.person.bending import compose_frames
from vid2vid_apps.person.choice import choose_references
from vid2vid_apps.person.figure import boxes, screen, skeleton
from vid2vid_apps.person.figure.screen import Backdrop
from vid2vid_apps.person.references import PersonReferences


class PosesInScene(Maps):
    """Poses in the coordinates of a box, and the scene that says where the box is in each frame."""

    def __init__(self, maps: Maps, backdrop: Backdrop) -> None:
        super().__init__(**maps.folders)
        self.backdrop = backdrop


class PersonModel(MapModel):
    @cached_property
    def references(self) -> PersonReferences | None:
        file = self.folder.networks / REFERENCES
        return PersonReferences.load(file) if file.is_file() else None

    def photographs(self) -> list[str]:
        """Returns sentences for the model card that say which files hold real pictures."""
        person = "The file `references.npz` holds photographs of the person. Results are made of their pixels."
        background = "The file `usual.npz` holds the background, which is a photograph of the real place."
        return [person, background] if self.references else [background]

    def _of_clip(self, maps: Maps, folder: Path) -> Maps:
        backdrop = Backdrop.read(folder)
        return PosesInScene(maps, backdrop) if backdrop else maps

    def backdrop(self, width: int, height: int) -> Callable[[Picture], Picture]:
        """Replaces the screen by the background where the person usually stands."""
        statistics = self.folder.training_statistics(self.kind)
        behind = boxes.crop_to_box(statistics["background"], np.median(statistics["boxes"], axis=0), width, height)
        return lambda rgb: screen.replace_screen(rgb, behind, statistics["screen"])

    def _fit(self, maps: Maps, preprocessing: Preprocessing, folder: Path) -> Maps:
        """Fits the poses to the person in the whole frame of the training. Then a box follows them."""
        statistics = self.folder.training_statistics(self.kind)
        background, box_size = statistics["background"], (preprocessing.width, preprocessing.height)
        trained = boxes.points_in_frame(
            statistics["body_points"], statistics["boxes"], *statistics["box_size"].tolist()
        )
        cuts = read_cuts(folder)
        fitted = fit_poses(maps.files()["pose"], trained, cuts=cuts, size=box_size, width=background.shape[1])

        people = np.asarray(fitted.arrays["keypoints"])
        around = boxes.follow_person(_hold_last_pose(people[:, 0]))
        in_boxes = (
            boxes.keypoints_in_box(keypoints, box, *box_size) for keypoints, box in zip(people, around, strict=True)
        )
        arrays.write(folder / "fitted.zip", fitted.attributes, **{**fitted.arrays, "keypoints": in_boxes})
        (folder / "fitted.zip").replace(folder / "pose.zip")
        notice(fitted.description)

        bars = statistics["bars"].tolist() if "bars" in statistics else ()
        rounded = around.round(screen.BOX_DECIMALS).astype(np.float64)  # as in a stored clip
        return PosesInScene(maps, Backdrop(background, statistics["screen"], rounded, bars))

    def _compose(self, maps: Maps, shots: list[range], made: Iterator[Picture], out: Path | None) -> Iterator[Picture]:
        """Poses from files have no scene, so their frames show the box and the screen."""
        if not isinstance(maps, PosesInScene):
            yield from made
            return
        with arrays.writing(out / screen.PERSON_FILE, {}) if out and self.references else nullcontext() as writer:
            for rgb in self._whole_frames(maps, maps.backdrop, range(shots[0].start, shots[-1].stop), made):
                if writer:
                    writer.append("rgb", rgb)
                yield with_bars(rgb, maps.backdrop.bars)

    def _whole_frames(
        self, maps: Maps, backdrop: Backdrop, frames: range, made: Iterator[Picture]
    ) -> Iterator[Picture]:
        """Puts the generated boxes of these frames into the scene, without its bars."""
        backdrop = replace(backdrop, boxes=backdrop.boxes[frames.start : frames.stop], bars=())
        if not self.references:
            return map(backdrop.whole, made, count())
        first = next(made)
        keypoints = _hold_last_pose(maps.files()["pose"]["keypoints"].take(frames)[:, 0])
        keypoints[..., :2] = boxes.points_in_frame(keypoints[..., :2], backdrop.boxes, *first.shape[1::-1])
        people = skeleton.smooth_skeletons(keypoints)
        choices = choose_references(self.references, people)
        if soft := [t for t, choice in enumerate(choices) if not choice.is_filmed]:
            notice(
                f"{len(soft)} of {len(choices)} frames have a pose that was never filmed, "
                "so a part of the person is soft there: "
                f"{format_frames(soft, most=10)}"
            )
        return compose_frames(self.references, backdrop, people, choices, chain([first], made))


def _hold_last_pose(keypoints: np.ndarray) -> np.ndarray:
    """Repeats the last pose in frames without one, so that its box stays in place, too."""
    has_pose = keypoints.any(axis=(1, 2))
    return keypoints[has_pose][np.maximum(has_pose.cumsum() - 1, 0)]
