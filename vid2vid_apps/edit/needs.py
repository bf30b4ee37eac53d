"""Says which weights and networks an edit needs: the tracker of masks, if it has things."""

from pipeline import params
from pipeline.applications import Needs
from vid2vid_apps.shared.tracking.mask_track import TRACKER, WEIGHTS


def needs(source: params.Edit) -> Needs:
    return Needs([WEIGHTS], {"clips": TRACKER, "synthesize": TRACKER}) if source.things else Needs()
