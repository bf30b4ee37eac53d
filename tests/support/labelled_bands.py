"""Clips of coloured bands with ground-truth labels."""

import numpy as np

from pipeline.io import arrays, manifest
from pipeline.io.palettes import Class, Palette

COLOURS = np.array([[220, 60, 60], [60, 220, 60], [60, 60, 220]])
PALETTE = Palette(
    "toy", tuple(Class(i, name, tuple(COLOURS[i].tolist()), False, False) for i, name in enumerate("abc")), ()
)


def write_clips(folder, clips, palette=PALETTE):
    """clips: (name, split, sequence, first_frame, labels, numbers of the labelled frames)."""
    rows, random = [], np.random.default_rng(0)
    for name, split, sequence, first_frame, labels, labelled in clips:
        (folder / name).mkdir(parents=True)
        rgb = [
            (COLOURS[label] + random.normal(0, 15, (*label.shape, 3))).clip(0, 255).astype(np.uint8) for label in labels
        ]
        arrays.write(folder / name / "frames.zip", {}, rgb=rgb)
        known = [label if t in labelled else np.full_like(label, 255) for t, label in enumerate(labels)]
        about = {"palette": palette.as_attributes(), "labelled_frames": labelled}
        arrays.write(folder / name / "segmentation.zip", about, label=known)
        about = {"clip": name, "key": "k", "split": split, "sequence": sequence}
        rows.append({**about, "first_frame": first_frame, "num_frames": len(labels)})
    manifest.write(folder, rows)
    return folder


def bands(second, third):
    """A label image with three regions; the second and third begin at these rows."""
    label = np.zeros((48, 64), np.uint8)
    label[second:] = 1
    label[third:, :32] = 2
    return label
