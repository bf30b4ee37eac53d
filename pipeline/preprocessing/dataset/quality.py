"""Measures how far a clip's maps can be trusted. Higher values are worse.

The results are attributes of quality.zip. FLAWS in pipeline/evaluation/report/quality_page.py explains each.
"""

from collections import defaultdict
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from pipeline.context import StageContext
from pipeline.io import arrays
from pipeline.io.arrays import CONFIDENT
from pipeline.maps.conditions.maps import Maps
from pipeline.preprocessing.clips import transitions
from pipeline.preprocessing.dataset import clip_preview
from pipeline.preprocessing.dataset.quality_metrics import broken_objects, changed_labels
from pipeline.runtime.frame_lists import consecutive_ranges, format_frames
from pipeline.vision import warping

FAST_MOTION = 1.0
"""In pixels a frame, at the size of the search for transitions. Faster motion loses detail as a dissolve does."""
OTHER_COLOURS = 0.5
"""The histograms of two shots mostly have a larger Bhattacharyya distance."""


@dataclass(frozen=True)
class Finding:
    """How much a clip has of one flaw, such as label_flicker."""

    value: float
    """The mean of all frames. For objects: the number in 100 frames.
    For lost faces and people: the fraction of frames."""
    worst: float
    """The value of the worst frame. For lost faces and people: the length of the longest gap."""
    frame: int
    """The worst frame, or the first frame of the longest gap."""
    what: str
    """Details, such as the objects that end, or the frames without a face."""


def run_clip(clips: Path, all_maps: Maps, optical_flow: Path | None, context: StageContext) -> None:
    """Writes `quality.zip`, whose attribute `findings` has each flaw, and where it is worst."""
    num_frames, files = len(arrays.reading(clips / "frames.zip")["rgb"]), all_maps.files()
    findings = _compare_neighbours(optical_flow, files) if optical_flow else {}
    for name, stage in (("lost_faces", "edges"), ("lost_people", "pose")):
        attributes = files[stage].attributes if stage in files else {}
        if "missing" in attributes or "carried" in attributes:
            findings[name] = _count_lost(attributes, num_frames)
    as_dicts = {name: asdict(finding) for name, finding in findings.items()}
    attributes = {**context.made_by, "findings": as_dicts, "flat_maps": clip_preview.flat_maps(clips, all_maps)}
    attributes["transition"] = _strongest_transition(arrays.reading(clips / "frames.zip"))
    arrays.write(context.out / "quality.zip", attributes, thumbnails=clip_preview.thumbnails(clips, all_maps)[None])


def _strongest_transition(frames: arrays.ArrayFile) -> dict[str, float]:
    """Returns the `strength` of what looks most like a change of the shot, and its `frame`."""
    size = transitions.WIDTH, transitions.HEIGHT
    pictures = (frames["rgb"].take_for_size([t], size)[0] for t in range(len(frames["rgb"])))
    greys = [transitions.shrink(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY)) for rgb in pictures]
    strengths = transitions.strengths(transitions.survival(greys), lenient=True)
    if _is_fast(greys) and not _have_other_colours(frames["rgb"][0], frames["rgb"][-1]):
        strengths[1:] = 0  # only hard cuts count
    span, t = np.unravel_index(strengths.argmax(), strengths.shape)
    return {"strength": round(float(strengths[span, t]), 2), "frame": int(t) - transitions.SPANS[span] // 2}


def _is_fast(greys: list[warping.Grey]) -> bool:
    flows = map(warping.optical_flow, greys[::4], greys[1::4])
    speeds = [np.linalg.norm(flow, axis=-1).mean() for flow in flows]
    return bool(speeds and np.median(speeds) > FAST_MOTION)


def _have_other_colours(*pictures: np.ndarray) -> bool:
    first, second = (cv2.calcHist([rgb], [0, 1, 2], None, [8] * 3, [0, 256] * 3) for rgb in pictures)
    return cv2.compareHist(first, second, cv2.HISTCMP_BHATTACHARYYA) > OTHER_COLOURS


def _compare_neighbours(optical_flow: Path, maps: dict[str, arrays.ArrayFile]) -> dict[str, Finding]:
    """Compares each frame with the one before."""
    motion = arrays.reading(optical_flow / "optical_flow.zip")
    label = maps["segmentation"]["label"] if "segmentation" in maps else None
    instance = maps["instances"]["instance"] if "instances" in maps else None
    values: dict[str, list[tuple[float, int, str]]] = defaultdict(list)  # by flaw: (value, frame, details)
    for t in range(1, len(motion["optical_flow_1"])):
        confidence = motion["confidence_1"][t]
        values["unsure_flow"].append((np.count_nonzero(confidence < CONFIDENT) / confidence.size, t, ""))
        if label is not None:
            changed, known = changed_labels(label[t - 1], label[t], motion["optical_flow_1"][t], confidence)
            if known.any():
                values["label_flicker"].append((float(changed[known].mean()), t, ""))
        if instance is not None:
            broken = broken_objects(instance[t - 1], instance[t])
            values["object_breaks"].append((float(len(broken)), t, ", ".join(broken)))
    findings = {}
    for name, per_frame in values.items():
        worst, frame, what = max(per_frame, key=lambda measured: measured[0])
        mean = sum(value for value, _, _ in per_frame) / len(per_frame)
        factor = 100 if name.startswith("object") else 1  # objects are counted per 100 frames
        findings[name] = Finding(round(factor * mean, 6), round(worst, 6), frame, what)
    return findings


def _count_lost(attributes: dict[str, Any], num_frames: int) -> Finding:
    """Counts the frames without a face or person (`missing`), and those that took it from others (`carried`)."""
    lost = {name: sorted(attributes[name]) for name in ("missing", "empty", "carried") if attributes.get(name)}
    frames = sorted({t for of_kind in lost.values() for t in of_kind})
    gap = max(consecutive_ranges(frames), key=len, default=range(0))
    what = "; ".join(f"{name} {format_frames(of_kind)}" for name, of_kind in lost.items())
    return Finding(round(len(frames) / num_frames, 6), float(len(gap)), gap.start, what)
