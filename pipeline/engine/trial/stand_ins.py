"""Maps that take the place of those of a failed stage, so that a trial can continue to the training."""

from pathlib import Path
from typing import Any

import numpy as np

from pipeline.io import arrays, manifest

BACKENDS: dict[str, dict[str, Any]] = {
    "optical_flow": {"backend": "opencv_dis", "options": {"preset": "fast"}},
    "instances": {"backend": "components", "options": {}},
    "pose": {"backend": "mediapipe", "options": {}, "missing": "keep"},
    "edges": {"backend": "canny", "options": {}},
}
"""Settings for each stage that need nothing to be installed."""

LABELS = "segmentation.zip"


def write_true_labels(clips: Path) -> Path | None:
    """Writes a folder like that of the stage `segmentation`, and returns it. None if the sample has no ground truth.

    Each frame gets the nearest ground-truth label of its clip. A clip without any gets those of another.
    """
    rows = manifest.read(clips)
    folder = clips.with_name("true_labels")
    labelled = [row["clip"] for row in rows if row["labelled"]]
    if not labelled:
        return None
    if folder.exists():  # an earlier stage has needed them, too
        return folder
    for row in rows:
        true = arrays.reading(clips / (row["clip"] if row["labelled"] else labelled[0]) / LABELS)
        known = np.array(true.attributes["labelled_frames"])
        nearest = [int(known[np.abs(known - t).argmin()]) for t in range(row["num_frames"])]
        (folder / row["clip"]).mkdir(parents=True)
        arrays.write(folder / row["clip"] / LABELS, true.attributes, label=(true["label"][t] for t in nearest))
    manifest.write(folder, rows)
    return folder
