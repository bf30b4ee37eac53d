import pytest

from pipeline.training.schedule import Schedule, learning_rate_factor
from tests.support.training_phases import phase


def test_the_learning_rate_is_constant_and_then_decays_linearly():
    factors = [learning_rate_factor(step, 10, 0.5) for step in range(1, 11)]
    assert factors == pytest.approx([1, 1, 1, 1, 1, 5 / 6, 4 / 6, 3 / 6, 2 / 6, 1 / 6])
    assert learning_rate_factor(3, 3, 1.0) == 1


def test_sequences_take_several_steps_and_double_up_to_the_maximum():
    schedule = Schedule([phase(steps=11, sequence_frames=2, double_every=3)], max_frames=9)
    steps = [schedule[number] for number in range(1, 12)]
    assert [step.sequence_frames for step in steps] == [2] * 3 + [4] * 3 + [8] * 5
    assert [step.sequence_start for step in steps] == [1, 2, 3, 4, 4, 6, 7, 7, 7, 10, 10]
    assert [step.first_frame for step in steps] == [0, 0, 0, 0, 2, 0, 0, 2, 4, 0, 2]


def test_each_phase_has_its_own_settings_and_starts_a_new_sequence():
    finer = phase(steps=2, scales=2, learning_rate=0.5, window_frames=1)
    phases = [phase(steps=2, decay_from=0.0, learning_rate=3.0), finer, phase(steps=1)]
    schedule = Schedule(phases, max_frames=100)
    steps = [schedule[number] for number in range(1, schedule.steps + 1)]
    assert [step.phase for step in steps] == [phases[0]] * 2 + [phases[1]] * 2 + [phases[2]]
    assert [step.learning_rate for step in steps] == pytest.approx([2.0, 1.0, 0.5, 0.5, 1.0])
    assert steps[2].starts_sequence and steps[4].starts_sequence


def test_the_work_that_is_left_is_that_of_all_later_steps():
    schedule = Schedule(
        [phase(steps=4, window_frames=1, sequence_frames=1), phase(steps=5, window_frames=3, sequence_frames=3)], 100
    )
    left = [schedule.work_after(number, lambda one: one.window_frames) for number in (0, 1, 4, 6, 9)]
    assert left == [19, 18, 15, 9, 0]


def test_a_shortened_phase_doubles_its_sequences_as_often():
    short = phase(steps=400, double_every=100).shortened(0.07)
    assert (short.steps, short.double_every) == (28, 7)
