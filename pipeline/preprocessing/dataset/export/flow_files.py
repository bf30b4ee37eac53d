"""`export-dataset --optical-flow`: writes the flow in Middlebury's format, and its confidence as grey images."""

import cv2
import numpy as np

from pipeline.errors import InputError
from pipeline.preprocessing.dataset.export.clips import Export, ExportClip
from pipeline.preprocessing.dataset.finished import FinishedDataset
from pipeline.vision import visualize

FLOW, CONFIDENCE = "optical_flow", "optical_flow_confidence"


def write(export: Export, finished: FinishedDataset) -> str:
    """Writes the flow from each frame but the first to the one before it. Returns a line for the terminal."""

    def write_clip(clip: ExportClip) -> None:
        stored = finished.file("optical_flow", clip.name)
        if "optical_flow_1" not in stored:
            raise InputError("--optical-flow needs the flow of successive frames: add 1 to optical_flow.strides")
        (export.out / FLOW / clip.name).mkdir(parents=True)
        for number, t in enumerate(clip.times[1:], start=1):
            file = export.out / FLOW / clip.name / f"{number:06d}.flo"
            if not cv2.writeOpticalFlow(str(file), stored["optical_flow_1"][t].astype(np.float32)):
                raise InputError(f"{export.folder}: {file.name} cannot be written: check the free disk space")
            visualize.save(export.out / CONFIDENCE / clip.name / f"{number:06d}.png", stored["confidence_1"][t])

    export.map_clips(write_clip)
    return f"{FLOW}/ has the flow from each frame to the one before it, and {CONFIDENCE}/ says where it is reliable."
