"""How closely generated faces and people follow their sketches and poses.

Finds the points of the face or body again in the generated test videos of a dataset, and compares them with the points
that the videos were made from. The error is the mean distance, divided by the height of the face or person. For
comparison: the error if the first real frame is shown all the time.
"""

import argparse
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
from jaxtyping import Float

from benchmarks.measure import print_table
from pipeline import params, paths
from pipeline.inference.folder import ModelFolder
from pipeline.inference.video_maps import find_maps
from pipeline.io import arrays, manifest
from pipeline.params.file import load
from pipeline.preprocessing.conditions.body_fit import body_points
from pipeline.preprocessing.conditions.maps import Maps
from vid2vid_apps.person.figure import boxes
from vid2vid_apps.person.figure.screen import Backdrop


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.followed_points", description=__doc__)
    parser.add_argument("dataset", nargs="+")
    rows = []
    for dataset in parser.parse_args().dataset:
        entry = load(paths.PARAMS).entry(dataset)
        for row in manifest.clips(paths.stage(dataset, "clips"), "test"):
            rows.append([row["clip"], *(f"{error:.3f}" for error in errors(dataset, row["clip"], entry))])
    print_table(["clip", "generated", "first real frame"], rows)


def errors(dataset: str, clip: str, entry: params.Entry) -> tuple[float, float]:
    """Returns the error of the generated video, and that of the first real frame."""
    stage, generated = "pose" if entry.pose.backend else "edges", paths.stage(dataset, "synthesize") / clip
    with TemporaryDirectory() as folder:
        write_frames(generated, paths.stage(dataset, "clips") / clip, Path(folder) / "frames.zip")
        model = ModelFolder.find(dataset)
        preprocessing = model.preprocessing(Maps.of_clip(dataset, clip).kind)
        assert preprocessing
        find_maps(Path(folder), preprocessing, model.labeller, "cpu")
        found = points(Path(folder), stage)
    begins, first = (
        arrays.reading(paths.stage(dataset, name) / clip / "frames.zip").attributes["first_frame"]
        for name in ("synthesize", "clips")
    )
    given = points(paths.stage(dataset, stage) / clip, stage)[begins - first :][: len(found)]
    height = float(np.nanmean(np.nanmax(given[..., 1], axis=1) - np.nanmin(given[..., 1], axis=1)))
    return mean_distance(found, given) / height, mean_distance(given[:1], given) / height


def write_frames(generated: Path, clip: Path, out: Path) -> None:
    """Of a cut-out person, the box is cut out of the finished frames."""
    made, scene = arrays.reading(generated / "frames.zip"), Backdrop.read(clip)
    if not scene:
        return out.symlink_to((generated / "frames.zip").resolve())
    first = made.attributes["first_frame"] - arrays.reading(clip / "frames.zip").attributes["first_frame"]
    whole, (length, height, width, _) = replace(scene, bars=()).open_synthesized(generated, first), made["rgb"].shape
    arrays.write(
        out,
        made.attributes,
        rgb=(boxes.crop_to_box(whole(t), scene.boxes[first + t], width, height) for t in range(length)),
    )


def mean_distance(some: Float[np.ndarray, "_ n 2"], others: Float[np.ndarray, "t n 2"]) -> float:
    return float(np.nanmean(np.linalg.norm(some - others, axis=-1)))


def points(folder: Path, stage: str) -> Float[np.ndarray, "t n 2"]:
    """Returns x and y; NaN = not found."""
    file = arrays.reading(folder / f"{stage}.zip")
    return body_points(file["keypoints"][:][:, 0]) if stage == "pose" else file["landmarks"][:]


if __name__ == "__main__":
    main()
