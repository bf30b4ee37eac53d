"""Determines from a step's number what the step does, so that a training can resume at any step."""

from bisect import bisect_left
from collections.abc import Callable
from dataclasses import dataclass
from itertools import accumulate
from math import ceil

from pipeline.params import Phase


@dataclass(frozen=True)
class TrainingStep:
    """A step generates the next `phase.window_frames` frames of a sequence. A sequence usually takes several steps."""

    number: int
    """The first step has number 1."""
    sequence_start: int
    """Number of the step that started the current sequence."""
    sequence_frames: int
    """Length of the current sequence."""
    learning_rate: float
    phase: Phase
    done: int
    """Number of earlier steps of this phase."""
    phase_before: Phase | None = None

    @property
    def first_frame(self) -> int:
        """Position of the step's first frame in the sequence."""
        return (self.number - self.sequence_start) * self.phase.window_frames

    @property
    def starts_sequence(self) -> bool:
        return self.number == self.sequence_start


class Schedule:
    """`schedule[number]` is the step with this number, from 1 to `steps`.

    See PhaseSettings for the settings of a phase.
    """

    def __init__(self, phases: list[Phase], max_frames: int, stop_at: int | None = None) -> None:
        """Lays the phases end to end. `max_frames` limits the length of sequences, and `stop_at` the steps."""
        self._phases, self._max_frames = phases, max_frames
        self.ends = list(accumulate(phase.steps for phase in phases))
        self.steps = min(stop_at or self.ends[-1], self.ends[-1])

    def work_after(self, number: int, work: Callable[[Phase], float]) -> float:
        """Returns the sum of `work` for all steps after this one."""
        return sum(
            max(0, min(end, self.steps) - max(end - phase.steps, number)) * work(phase)
            for phase, end in zip(self._phases, self.ends, strict=True)
        )

    def phase_of(self, number: int) -> int:
        """Returns the phase of the step with this number, counted from 0."""
        return bisect_left(self.ends, number)

    def __getitem__(self, number: int) -> TrainingStep:
        index = self.phase_of(number)
        phase = self._phases[index]
        done = number - 1 - (self.ends[index] - phase.steps)  # earlier steps of this phase
        doublings, done_since_doubling = divmod(done, phase.double_every or phase.steps)
        frames = min(phase.sequence_frames * 2 ** min(doublings, 32), self._max_frames)  # 32 avoids huge numbers
        windows = max(frames // phase.window_frames, 1)  # in each sequence
        sequence_start = number - done_since_doubling % windows
        rate = phase.learning_rate * _rate_factor(phase, done + 1)
        before = self._phases[index - 1] if index else None
        return TrainingStep(number, sequence_start, windows * phase.window_frames, rate, phase, done, before)


def learning_rate_factor(step: int, steps: int, decay_from: float, stairs: int | None = None) -> float:
    """Returns 1 for the fraction `decay_from` of the steps, then decays linearly.

    It would reach 0 one step after the last.

    With `stairs`, it is 1 on the first stair, and 1 / stairs on the last.
    """
    if stairs and decay_from < 1:
        stairs_left = stairs * (steps - step + 1) / (steps * (1 - decay_from))
        return min(1.0, ceil(round(stairs_left, 10)) / stairs)
    return min(1.0, (steps - step + 1) / (1 + steps * (1 - decay_from)))


def _rate_factor(phase: Phase, step: int) -> float:
    return learning_rate_factor(step, phase.steps, phase.decay_from, phase.decay_stairs)


def _steps_at_full_rate(phase: Phase) -> int:
    return bisect_left(range(1, phase.steps + 1), True, key=lambda step: _rate_factor(phase, step) < 1)


def decay_starts(phases: list[Phase]) -> list[int]:
    """Returns the last step of each phase that has the full learning rate. A longer phase can go on from there."""
    starts = accumulate((phase.steps for phase in phases), initial=0)
    return [start + _steps_at_full_rate(phase) for phase, start in zip(phases, starts, strict=False)]


def same_steps(phases: list[Phase], others: list[Phase]) -> int:
    """Returns how many first steps two schedules have in common."""
    count = 0
    for phase, other in zip(phases, others, strict=False):
        same = phase.steps if phase == other else _same_steps_of_phases(phase, other)
        count += same
        if same < max(phase.steps, other.steps):  # a new phase also resets the optimizers
            break
    return count


def _same_steps_of_phases(phase: Phase, other: Phase) -> int:
    over_time = {"steps", "decay_from", "decay_stairs", "double_every"}
    if phase.model_dump(exclude=over_time) != other.model_dump(exclude=over_time):
        return 0
    most = min(phase.steps, other.steps)
    if phase.double_every != other.double_every:
        most = min(most, phase.double_every or most, other.double_every or most)
    same = min(most, _steps_at_full_rate(phase), _steps_at_full_rate(other))
    while same < most and _rate_factor(phase, same + 1) == _rate_factor(other, same + 1):
        same += 1
    return same
