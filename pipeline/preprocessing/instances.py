"""clips, segmentation, optical_flow -> instances: objects, each with one id through its clip.

A backend finds the objects of each frame, and instance_tracking.py tracks them.
"""

from pathlib import Path

from pipeline import params
from pipeline.context import StageContext
from pipeline.io import arrays, palettes, stored_flow
from pipeline.maps.instance_tracking import InstanceTracker
from pipeline.preprocessing import backends
from pipeline.preprocessing.backends import _source_maps
from pipeline.preprocessing.backends.instances import Find
from pipeline.runtime.prefetch import background_writer, read_ahead
from pipeline.runtime.progress import track_frames


def run_clip(clips: Path, segmentation: Path, optical_flow: Path, p: params.Instances, context: StageContext) -> None:
    """Writes `instances.zip` with `instance`, the id of the object at each pixel.

    The attribute `objects` has their classes and scores.
    """
    frames = arrays.reading(clips / "frames.zip")
    labels = arrays.reading(segmentation / "segmentation.zip")
    flow = arrays.reading(optical_flow / "optical_flow.zip")
    palette = palettes.Palette(**labels.attributes["palette"])
    p = _source_maps.settings_for_clip(p, clips)
    find: Find = backends.load(p, clips=clips, palette=palette, min_pixels=p.min_pixels, device=context.device)
    tracker = InstanceTracker()
    if context.carried is not None:
        tracker = context.carried.setdefault("tracker", tracker)
        tracker.start_segment()
    batches = (
        frames.batches("rgb", p.batch_size),
        labels.batches("label", p.batch_size),
        flow.batches("optical_flow_1", p.batch_size),
    )
    # The attributes are saved at the end of the block, when all objects are known.
    attributes = {**context.made_by, "objects": {}}
    with (
        arrays.writing(context.out / "instances.zip", attributes) as writer,
        background_writer(writer.append) as append,
    ):
        for rgb, label, flow_to_previous in track_frames(
            read_ahead(zip(*batches, strict=True)), context.bar, len(frames["rgb"]), p.batch_size
        ):
            for objects, motion in zip(find(rgb, label), flow_to_previous, strict=True):
                append("instance", tracker.update(objects, stored_flow.as_float32(motion)))
        attributes["objects"] = {
            id_: {"class": thing.label, "score": thing.score} for id_, thing in sorted(tracker.things.items())
        }
