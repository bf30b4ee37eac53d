"""clips, segmentation_model -> segmentation: the label of each pixel."""

from pathlib import Path
from typing import Any

from pipeline import params
from pipeline.extraction import backends
from pipeline.extraction.backends.segmentation import Labels
from pipeline.io import arrays
from pipeline.prefetch import ahead, behind
from pipeline.progress import track


def run_clip(
    clips: Path, segmentation_model: Path, out: Path, p: params.Segmentation, made_by: dict[str, Any], device: str, bar: str = ""
) -> None:
    """Writes `segmentation.zip` with `label`, the class id of each pixel. The attribute `palette` has the classes."""
    labels: Labels = backends.load(p, clips=clips, segmentation_model=segmentation_model, device=device)
    frames = arrays.reading(clips / "frames.zip")
    attributes = {**made_by, "palette": labels.palette.as_attributes()}
    with arrays.writing(out / "segmentation.zip", attributes) as writer, behind(writer.append) as append:
        for rgb in track(ahead(frames.batches("rgb", p.batch_size)), bar, len(frames["rgb"]), p.batch_size):
            for label in labels.find(rgb):
                append("label", label)
