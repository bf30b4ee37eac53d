"""Says which weights and networks an edit needs: the tracker of masks, if it has things."""

from pipeline import params
from pipeline.applications import Needs
from vid2vid_apps.shared.tracking.mask_track import TRACKER, WEIGHTS

HIDING_VERSION = 2
"""Raise it when the rule for hidden things changes, so that their results are checked and drawn again."""


def needs(source: params.Edit) -> Needs:
    if not source.things:
        return Needs()
    versions = {"synthesize": HIDING_VERSION} if any(thing.hides_footage for thing in source.things.values()) else {}
    return Needs([WEIGHTS], {"clips": TRACKER, "synthesize": TRACKER}, versions)
