"""The edge of a cut-out in time. The mattes of single frames are given."""

import numpy as np

from pipeline import params
from tests.support.square import FILMED, LENGTH, MASKS
from vid2vid_apps.edit.page.jobs import Jobs, PageJob, Priority
from vid2vid_apps.edit.page.so_far import FollowedSoFar
from vid2vid_apps.edit.things.thing import FollowedThing, MarkedThing
from vid2vid_apps.shared.shots import Shot
from vid2vid_apps.shared.tracking.mask_track import MaskTrack

STILL = [FILMED[0]] * LENGTH
JITTERING = [np.roll(MASKS[0], t % 2, axis=1) for t in range(LENGTH)]
THING = MarkedThing("square", params.Thing(do="cut_out"), {0: MASKS[0]})


def track_of(single):
    track = MaskTrack(THING.masks, shot_of(STILL))
    track._known = dict(enumerate(single))
    return track


def shot_of(frames):
    return Shot(range(LENGTH), lambda span: frames[span.start : span.stop])


def mattes(frames, single, order=range(LENGTH), thing=THING):
    followed = FollowedThing(thing, shot_of(frames))
    followed._track = track_of(single)
    found = {t: followed.matte(t, frames[t]) for t in order}
    return np.array([found[t] for t in range(LENGTH)], int)


def test_an_edge_stops_flickering_in_any_order_of_frames():
    steady = mattes(STILL, JITTERING)
    assert np.abs(np.diff(steady[1:], axis=0)).max() <= 255 / 6
    np.testing.assert_array_equal(steady[0], MASKS[0])
    np.testing.assert_array_equal(mattes(STILL, JITTERING, order=[5, 6, 1, 7, 0, 4, 3, 2]), steady)
    np.testing.assert_array_equal(
        mattes(STILL, JITTERING, thing=MarkedThing("unsteady", params.Thing(do="cut_out", steady=False), THING.masks)),
        JITTERING,
    )


def test_a_moving_thing_leaves_no_trail():
    assert np.abs(mattes(FILMED, MASKS) - MASKS).mean() < 0.05
    on_its_own_colour = mattes([np.zeros_like(FILMED[0])] * LENGTH, MASKS)[3]
    assert on_its_own_colour[41:69, 57:85].min() == 255 and on_its_own_colour[:, :55].max() == 0


def test_the_page_waits_for_the_frames_around_and_then_shows_the_same():
    job = PageJob(Jobs(), "square", "Following", Priority.THING)
    job.result = track_of(JITTERING[:5])
    shown = FollowedSoFar(THING, shot_of(STILL), job)
    assert shown.is_known(1) and not shown.is_known(2)
    np.testing.assert_array_equal(shown.matte(2, STILL[2]), JITTERING[2])
    job.result = track_of(JITTERING)
    np.testing.assert_array_equal(shown.matte(2, STILL[2]), mattes(STILL, JITTERING)[2])
