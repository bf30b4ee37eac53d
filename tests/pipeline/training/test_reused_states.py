"""Which states the phase cache reuses, and what it says of the others. The states are empty files."""

import random

import pytest

from pipeline import paths
from pipeline.params import yaml_file
from pipeline.training.phase_cache import PhaseCache
from pipeline.training.schedule import Schedule, decay_starts
from tests.support.tiny_trainings import section

CHOICES = {
    "steps": range(1, 13),
    "learning_rate": [0.001, 0.002],
    "decay_from": [0.0, 0.3, 0.5, 1.0],
    "decay_stairs": [None, 1, 2, 5],
    "double_every": [None, 2, 3, 20],
    "sequence_frames": [2, 4],
    "batch_size": [1, 2],
}


def save(folder, p, steps):
    paths.training_state(folder).touch()
    for step in steps:
        PhaseCache(folder.with_name("phases"), p, {}).keep(folder, step)


@pytest.fixture
def work(tmp_path):
    (tmp_path / "work").mkdir()
    return tmp_path / "work"


def all_steps(p):
    """Returns all that the training loop reads of each step."""
    schedule = Schedule(p.phases(), max_frames=1000)
    steps = [schedule[number] for number in range(1, schedule.steps + 1)]
    return [(s.learning_rate, s.sequence_start, s.sequence_frames, s.done, s.phase.batch_size) for s in steps]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_a_state_is_reused_if_and_only_if_all_steps_up_to_it_are_equal(tmp_path, seed):
    draw, reused = random.Random(seed), 0
    for attempt in range(50):
        old = [{name: draw.choice(values) for name, values in CHOICES.items()} for _ in range(draw.randint(1, 3))]
        new = [dict(phase) for phase in [*old, draw.choice(old)][: len(old) + draw.choice([0, 0, 0, 1])]]
        for name in draw.sample(sorted(CHOICES), draw.randint(1, 2)):
            draw.choice(new)[name] = draw.choice(CHOICES[name])
        share = draw.choice([1.0, 1.0, 0.8])
        before = section(earlier_phases=old[:-1], **old[-1])
        after = section(earlier_phases=new[:-1], **new[-1], step_share=share, checkpoints={"every": 3, "keep": 1})
        step, work = draw.randint(1, before.total_steps), tmp_path / str(attempt) / "work"
        work.mkdir(parents=True)
        save(work, before, [step])
        is_reused = PhaseCache(work.with_name("phases"), after, {}).latest_step() == step
        is_equal = all_steps(before)[:step] == all_steps(after)[:step]
        assert is_reused == is_equal
        reused += is_reused
    assert 10 < reused < 45


def test_a_phase_keeps_its_newest_state_and_the_one_before_the_decay(work):
    p = section(steps=100, decay_from=0.5)
    assert decay_starts(p.phases()) == [50]
    save(work, p, range(10, 101, 10))
    assert sorted(int(state.name) for state in work.parent.glob("phases/*/0*")) == [50, 100]
    assert PhaseCache(work.with_name("phases"), section(steps=200), {}).latest_step() == 50


@pytest.mark.parametrize("share", [1.0, 0.3])
def test_the_lines_that_append_a_phase_keep_all_steps(work, share):
    settings = {"earlier_phases": [{"steps": 10, "learning_rate": 0.01}], "decay_from": 0.0, "step_share": share}
    first = section(**settings, steps=100)
    save(work, first, [first.phases()[0].steps, first.total_steps])
    text = PhaseCache(work.with_name("phases"), section(**settings, steps=300), {}).explain_lost_steps("train")
    sentence, lines = text.split("\n", 1)
    assert f". {first.phases()[1].steps} steps of an earlier training on these clips cannot be reused" in sentence
    appended = section(**settings | yaml_file.values(lines, paths.PARAMS))
    cache = PhaseCache(work.with_name("phases"), appended, {})
    assert cache.latest_step() == first.total_steps and appended.total_steps == round(310 * share)
    assert not cache.explain_lost_steps("train")


def test_fewer_steps_point_to_stop_at(work):
    save(work, section(steps=100), [45])
    text = PhaseCache(work.with_name("phases"), section(steps=60), {}).explain_lost_steps("train")
    assert ". 45 steps of an earlier" in text and text.endswith("train.steps back to 100, and train.stop_at to 45")
