"""Scores an edit: how much it flickers, how well the keys cover each frame, and how near it is to the truth, if there is one."""

from collections import defaultdict
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from pipeline import warping
from pipeline.editing import parts
from pipeline.evaluation.frame_metrics import psnr
from pipeline.evaluation.metric_names import REAL, UNEDITED
from pipeline.evaluation.scoring import rounded
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture, resized
from pipeline.progress import Bar

NEAR_KEY = 3
"""Frames up to this distance from a key are not compared with the truth: they would be too easy."""


def score(clips: list[Path], synthesize: Path, root: Path) -> dict[str, Any]:
    """Returns the content of metrics.json. `clips` are the folders of the parts, and `root` that of the raw files."""
    recording, keys = parts.recording_of(clips[0], root), parts.about(clips[0])["keys"]
    found, coverage = defaultdict[tuple[str, str], list[float]](list), dict[int, float]()
    before: dict[str, Picture] = {}  # at a cut, the motion is wrong, so that it does not count
    with Bar("scores", sum(len(parts.frames_of(clip)) for clip in clips)) as bar:
        for clip in clips:
            frames, made = parts.frames_of(clip), arrays.reading(synthesize / clip.name / "frames.zip")
            truth = arrays.reading(clip / "frames.zip")["rgb"] if (clip / "frames.zip").is_file() else None
            coverage |= zip(frames, made.attributes["coverage"], strict=True)
            for n, rgb in enumerate(recording.read(frames)):
                now = {"vid2vid": made["rgb"][n], UNEDITED: rgb} | ({} if truth is None else {REAL: truth[n]})
                for method in now if REAL in now and min(abs(frames[n] - t) for t in keys) > NEAR_KEY else ():
                    found[method, "squared"].append(cv2.norm(now[method], now[REAL], cv2.NORM_L2SQR) / rgb.size / 255**2)
                size = warping.small_grey(rgb).shape[::-1]
                small = {method: resized(one, size) for method, one in now.items()}
                for key, value in flicker(small, before).items() if before else ():
                    found[key].append(value)
                before = small
                bar.advance()
    scores: dict[str, dict[str, float | None]] = {method: {} for method in now}
    for (method, name), values in found.items():
        scores[method] |= {"psnr": psnr(float(np.mean(values)))} if name == "squared" else {name: float(np.mean(values))}
    if not parts.about(clips[0])["is_pair"]:
        scores["vid2vid"]["coverage"] = float(np.mean([*coverage.values()]))
    test = {"clips": len(clips), "frames": len(coverage), "given_frames": sum(t in coverage for t in keys)}
    return {**{method: rounded(values) for method, values in scores.items()}, "test": test, "coverage": [*coverage.items()]}


def flicker(now: dict[str, Picture], before: dict[str, Picture]) -> dict[tuple[str, str], float]:
    """Compares two successive frames of each method along the motion of the unedited ones, where that motion is right."""
    grey, earlier = warping.small_grey(now[UNEDITED]), warping.small_grey(before[UNEDITED])
    back = warping.optical_flow(grey, earlier)
    right = warping.similarity(warping.warped(earlier, back), grey, blur=1.5, levels=6) > 0.5
    steps = {method: (now[method] - warping.warped(before[method].astype(np.float32), back))[right] / 255 for method in now}
    found = {(method, "warping_error"): step for method, step in steps.items()}
    found |= {(method, "change_flicker"): step - steps[UNEDITED] for method, step in steps.items()}
    return {key: float(np.square(step).mean()) for key, step in found.items() if step.size}
