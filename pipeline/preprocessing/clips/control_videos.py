"""Tells control videos, such as depth maps or poses, from the footage that they belong to."""

import re
from collections.abc import Collection, Sequence
from pathlib import PurePosixPath

from pipeline.io.video_tables import MAP_NAMES

MAP = rf"{MAP_NAMES}([-_ ]?(map|video|vis|anything)s?)?"
FOOTAGE = r"(rgb|colou?r|video|clip|target|source|src|original|raw|gt|train|val|test)s?"
FOOTAGE_SUFFIX = re.compile(rf"(^|[-_. ]){FOOTAGE}$")
SUFFIX = re.compile(rf"(^|[-_. ]){MAP}$")
PREFIX = re.compile(rf"^{MAP}[-_]")
FOLDER = re.compile(rf"({FOOTAGE}[-_ ])?{MAP}")
ALSO_CLASSES = {"normal", "mask", "control"}
"""These folder names are ambiguous: `normal` holds maps beside `videos`, but is a class beside `abnormal`."""


def find_controls(
    videos: Sequence[str], listed: Collection[str], captioned: Collection[str] = ()
) -> tuple[list[str], list[str]]:
    """Returns the control videos, and the videos that only have such a name. `listed`: the controls of tables.

    A name alone is not enough: yoga_pose.mp4 is a control only if there is a yoga.mp4.
    Names do not count for `captioned` videos, which a table lists as footage.
    """
    paths = {video: PurePosixPath(video.lower()) for video in videos}
    common = set.intersection(*({*path.parent.parts} for path in paths.values())) if paths else set()
    folders = {video: {*path.parent.parts} - common for video, path in paths.items()}
    map_folders = {video: {*filter(FOLDER.fullmatch, folders[video])} for video in videos}
    footage = [video for video in videos if not map_folders[video] and video not in listed]
    stems = {stem for video in footage for stem in (paths[video].stem, FOOTAGE_SUFFIX.sub("", paths[video].stem))}
    is_sorted_by_class = all(
        folders[video] and not FOOTAGE_SUFFIX.search(paths[video].parent.name) for video in footage
    )
    classes = ALSO_CLASSES if is_sorted_by_class else set()

    def has_footage(video: str) -> bool:
        stem = paths[video].stem
        if map_folders[video] - classes and stem in stems:
            return True
        return any(affix.search(stem) and affix.sub("", stem) in stems for affix in (SUFFIX, PREFIX))

    controls, doubtful = [], []
    for video in videos:
        if video in captioned and video not in listed:
            continue
        if video in listed or has_footage(video):
            controls.append(video)
        elif map_folders[video] or SUFFIX.search(paths[video].stem):
            doubtful.append(video)
    return controls, doubtful
