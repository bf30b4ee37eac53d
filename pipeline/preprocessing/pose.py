"""clips -> pose: keypoints and body surfaces of the `pose.people` largest people.

Each person has a slot, which is the same place in the arrays of all frames. The first slot has the main person: the one
with the largest total area. This is only known at the end of a clip, so all detections are kept in memory until then.

The attribute `missing` lists the frames without the main person.
The attribute `carried` lists the frames where the main person was not found, and is repeated from another frame.
"""

from pathlib import Path

from pipeline import params
from pipeline.context import StageContext
from pipeline.io import arrays
from pipeline.preprocessing.clips import scene_cuts
from pipeline.preprocessing.pose_tracking import detect, write_tracks


def run_clip(clips: Path, p: params.Pose, context: StageContext) -> None:
    """Writes `pose.zip` with `keypoints`, or `iuv` and `person`, or all three, as the backend finds them."""
    shots = scene_cuts.shots_of_clip(arrays.reading(clips / "frames.zip"))
    write_tracks(detect(clips, p, context), shots, name=clips.name, p=p, context=context)
