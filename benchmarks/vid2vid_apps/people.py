"""Scores models of a person at the size of their footage, in the whole frame and in the person's box.

Small frames are upscaled. A cut-out person is compared with the steadied footage.
Give datasets of one video, after `synthesize`.
"""

import argparse
from dataclasses import dataclass
from itertools import islice

import numpy as np

from benchmarks.measure import print_table
from pipeline import params, paths
from pipeline.evaluation.real_clips import RealClip, real_clips
from pipeline.evaluation.scoring import score
from pipeline.io import arrays, video
from pipeline.io.images.pixels import resized
from pipeline.params.file import load
from pipeline.params.metrics import REAL
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.fit import fit_picture
from vid2vid_apps.person.figure import boxes
from vid2vid_apps.person.scores import WholeClip

SCORES = "resnet_distance", "sharpness", "psnr", "own_flicker"


@dataclass(frozen=True)
class Given(RealClip):
    real: list[np.ndarray]

    def rgb(self, t: int) -> np.ndarray:
        return self.real[t]


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.vid2vid_apps.people", description=__doc__)
    parser.add_argument("datasets", nargs="+")
    rows = []
    for name in parser.parse_args().datasets:
        made, real, around = frames_of(name)
        size = round(boxes.ASPECT * np.median(around[:, 2])), round(np.median(around[:, 2]))
        in_box = [
            [boxes.crop_to_box(rgb, box, *size) for rgb, box in zip(frames, around, strict=True)]
            for frames in (made, real)
        ]
        rows += [[name, "whole frame", *scores(name, made, real)], [name, "box", *scores(name, *in_box)]]
    print_table(["dataset", "part", "distance", "sharpness", "PSNR", "flicker, relative to the real video"], rows)


def frames_of(name: str) -> tuple[list[np.ndarray], list[np.ndarray], np.ndarray]:
    """Returns the generated and the real frames of the first test clip, and the boxes around the person."""
    stage = {one: paths.stage(name, one) for one in ("clips", "dataset", "synthesize", "pose")}
    clip = WholeClip.from_clip(real_clips(stage["clips"], None, stage["dataset"], stage["synthesize"])[0])
    made = list(map(clip.open_synthesized(stage["synthesize"]), range(len(clip.times))))
    if isinstance(clip, WholeClip):
        return made, list(map(clip.rgb, range(len(made)))), clip.backdrop.boxes[clip.times]
    source, first = load(paths.PARAMS).entry(name).source, clip.frames.attributes["first_frame"] + clip.times.start
    assert isinstance(source, params.Videos)
    path = raw_files.root(params.raw_path(source) or paths.DATA) / next(iter(raw_files.read(paths.files_table(name))))
    filmed = list(islice(video.frames(path, source.frames_per_second), first, first + len(made)))
    factor = len(filmed[0]) / len(made[0])
    size = round(made[0].shape[1] * factor), len(filmed[0])
    keypoints = arrays.reading(stage["pose"] / clip.name / "pose.zip")["keypoints"].take(clip.times)[:, 0]
    around = boxes.follow_person(keypoints * np.array([factor, factor, 1], np.float32))
    return [resized(rgb, size) for rgb in made], [fit_picture(rgb, *size) for rgb in filmed], around


def scores(name: str, made: list[np.ndarray], real: list[np.ndarray]) -> list[str]:
    clip, p = Given(name, range(len(real)), 0, paths.DATA, None, real), load(paths.PARAMS).entry(name).evaluate
    found = score(lambda _: {"made": made.__getitem__, REAL: clip.rgb}, [clip], p, "cpu")
    distance, sharpness, psnr, flicker = (found["made"][key] for key in SCORES)
    return [f"{distance:.3f}", f"{sharpness:.2f}", f"{psnr:.1f}", f"{flicker / found[REAL]['own_flicker']:.2f}"]


if __name__ == "__main__":
    main()
