"""Finds the maps of any video, with the settings and back-ends of a data set."""

from pathlib import Path
from typing import Any, TypeVar

from pipeline import params, paths
from pipeline.clips import clips
from pipeline.clips.sources import Item, item_name
from pipeline.clips.sources.videos import rate_to_use
from pipeline.conditions.maps import Maps
from pipeline.errors import InputError
from pipeline.extraction import edges, instances, optical_flow, pose, segmentation
from pipeline.io import manifest
from pipeline.io.video import properties
from pipeline.synthesis.map_files import existing

B = TypeVar("B", bound=params.Backend)

REPLACEMENTS: dict[str, dict[str, Any]] = {
    "segmentation": {"backend": "trained", "options": {}},
    "instances": {"backend": "components", "options": {}},
    "optical_flow": {"backend": "opencv_dis", "options": {"preset": "medium"}},
    "edges": {"backend": "face_sketch", "options": {}},
    "pose": {"backend": "mediapipe", "options": {}},
}
"""Section -> settings for a new video, if the data set reads these maps from its raw data."""


def cut(video: Path, entry: params.Entry, out: Path) -> Path:
    """Crops and scales the whole video as the clips of the data set. Returns the folder of the new clip, in `out`."""
    if not video.is_file():
        raise InputError(f"--video: there is no file {video}")
    kind, parameters = "videos", {"test_frames": "all", "frames_per_second": rate_to_use([video]), "scene_threshold": None}
    if isinstance(entry.source, params.FaceForensics):
        kind = entry.source.kind
        parameters |= entry.source.model_dump(include={"face_every", "face_enlarge", "face_follow"}) | {"face_lost": 1_000_000}
    item = Item(item_name(video.stem), kind, (video.name,), parameters)
    size = entry.clips
    if entry.pose.backend and not (entry.segmentation.backend or entry.edges.backend):  # `fit_to_training` moves poses into the frame
        seen = properties(video)
        size = size.model_copy(update={"width": round(size.height * seen.width / seen.height), "crop": None})
    clips.run_item(item, video.parent, out, size, made_by={})
    if paths.clips_left_out(out).is_file():
        raise InputError(f"{video}: no face was found")
    return out / manifest.table(paths.clips_table(out))[0]["clip"]


def find_maps(clip: Path, entry: params.Entry, out: Path, device: str) -> Maps:
    """Runs the data set's stages on a clip. Writes all maps into the folder `out`."""
    made: dict[str, Any] = {"made_by": {}, "device": device}
    if entry.segmentation.backend:
        model = paths.stage(entry.segmentation.weights_from, "segmentation_model")
        if not (model / "network.safetensors").is_file():
            raise InputError(f"{model} has no trained model to label the video: set segmentation.weights_from to a data set that has one")
        segmentation.run_clip(clip, model, out, for_new_video(entry.segmentation), **made)
    if entry.instances.backend:
        flow = for_new_video(entry.optical_flow).model_copy(update={"strides": [1]})
        optical_flow.run_clip(clip, out, flow, **made)
        instances.run_clip(clip, out, out, out, for_new_video(entry.instances), **made)
    if entry.edges.backend:
        edges.run_clip(clip, out, for_new_video(entry.edges), **made)
    if entry.pose.backend:
        pose.run_clip(clip, out, for_new_video(entry.pose), **made)
    return existing(segmentation=out, instances=out, edges=out, pose=out)


def for_new_video(section: B) -> B:
    """Returns the settings of a stage, with a back-end that finds the maps if that of the data set reads them from its raw data."""
    if section.backend not in ("given", "face_sketch_given"):
        return section
    return section.model_copy(update=REPLACEMENTS[params.section_name(type(section))])
