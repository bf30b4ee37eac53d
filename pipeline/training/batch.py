"""What a training step works on: a window as floats at the image size of the phase, and the frames that earlier steps
generated.
"""

import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from math import ceil

import torch
import torch.nn.functional as F
from jaxtyping import Float, Int16, Integer, Shaped, UInt8
from torch import Tensor

from models.discriminator import ImagePoint
from models.maps import halved
from models.video_generator import Generated, State
from pipeline import launch, params
from pipeline.conditions.maps import MapKind
from pipeline.conditions.tensors import foreground_of, network_input, window_input
from pipeline.io.arrays import CONFIDENT
from pipeline.prefetch import map_ahead
from pipeline.training.devices import Devices
from pipeline.training.schedule import TrainingStep
from pipeline.training.windows import Window, Windows, frame_groups

MAX_SEQUENCES = 8
"""Maximum number of threads, for a batch of one sequence. Each one holds up to three batches in memory."""


@dataclass(frozen=True)
class VideoGroups:
    """The groups of three frames that one video discriminator sees. They are `stride` frames apart."""

    frames: Sequence[tuple[int, ...]]
    """Positions of each group's frames, counted from the end of the window: see `frame_groups`."""
    optical_flow: Float[Tensor, "b groups two 2 h w"]
    """From the second and the third frame of each group to the one before, in pixels."""


@dataclass(frozen=True)
class Batch:
    """What is known about the `t` frames to generate, and about the `past` frames before them, which the generator also
    sees.

    Colours are in [-1, 1].
    """

    maps: Float[Tensor, "b past_and_t c h w"]
    """The generator's input: label maps, edges or poses."""
    foreground: Float[Tensor, "b past_and_t 1 h w"] | None
    """1 on foreground classes, or near people: see `foreground_of`."""
    before: Float[Tensor, "b before 3 h w"]
    """Real frames before `real`."""
    real: Float[Tensor, "b t 3 h w"]
    """The real frames that the generated ones are compared with."""
    optical_flow: Float[Tensor, "b t 2 h w"]
    """From each frame to the one before, in pixels."""
    confidence: Float[Tensor, "b t 1 h w"]
    """1 where `optical_flow` is reliable, otherwise 0. All 0 for a first frame without past frames."""
    groups: dict[int, VideoGroups]
    """By the stride of the video discriminator."""
    faces: Sequence[ImagePoint]
    """The centers of the faces in the b * t real frames."""
    seen: Float[Tensor, "b past_and_t 3 h w"] | None = None
    """The real frames of `maps`, for the encoder. None if there is no encoder."""
    instance: Integer[Tensor, "b past_and_t h w"] | None = None
    """The instances in `seen`."""
    extra: dict[str, Tensor] = field(default_factory=dict)
    """Further arguments of the generator, such as the references of a portrait."""

    @classmethod
    def of(cls, window: Window, step: TrainingStep, kind: MapKind, device: torch.device, p: params.Train) -> "Batch":
        halvings = p.generator.scales - step.phase.scales  # each unused scale halves the size of the frames
        # on the CPU, because reading values from a GPU would wait for it
        faces = _face_points(window["faces"], halvings)
        window = {name: x.to(device, non_blocking=True) for name, x in window.items()}
        if halvings and p.downscaling == "paper":
            window = _resized(window, kind, 2**halvings)
            halvings = 0
        stored: Window = {one.name: window[one.name] for one in kind}
        # one frame after the other: together, the unhalved channels would need more memory than the training
        if halvings:
            frames = [
                dict(zip(stored, frame, strict=True))
                for frame in zip(*(x.unbind(dim=1) for x in stored.values()), strict=True)
            ]
            maps = torch.stack([_halved(network_input(frame, kind), halvings) for frame in frames], dim=1)
        else:
            maps = window_input(stored, kind)
        confidence = _halved((window["confidence"] >= CONFIDENT).float().unsqueeze(-3), halvings)
        # by stride
        group_flows = {int(name.split("/")[1]): flow for name, flow in window.items() if name.startswith("group_flow/")}
        return cls(
            maps=maps,
            foreground=foreground_of(maps, kind),
            before=_halved_frames(window["before"], halvings),
            real=_halved_frames(window["real"], halvings),
            optical_flow=_halved_flow(window["optical_flow"], halvings),
            confidence=(confidence >= 0.5).float(),  # halving gives values between 0 and 1
            groups={
                stride: VideoGroups(frame_groups(step, stride), _halved_flow(flow, halvings))
                for stride, flow in group_flows.items()
            },
            faces=faces,
            extra={name.removeprefix("extra/"): x for name, x in window.items() if name.startswith("extra/")},
            seen=_halved_frames(window["seen"], halvings) if "seen" in window else None,
            instance=window["appearance_id"][..., :: 2**halvings, :: 2**halvings]
            if "appearance_id" in window
            else None,
        )


@dataclass(frozen=True)
class Carried:
    """What a step passes to the next step of the same sequence, without gradients."""

    state: State
    frames: Float[Tensor, "b earlier 3 h w"]
    """The last generated frames. The video discriminators see them again, together with the next ones."""


@dataclass(frozen=True)
class StepInput:
    """All that a training step needs."""

    step: TrainingStep
    batch: Batch
    carried: Carried | None
    """None at the start of a sequence."""

    def past(self, past_frames: int) -> State | Float[Tensor, "b past 3 h w"] | None:
        """What the generator continues: its own state, real frames, or None to start from nothing."""
        if self.carried:
            return self.carried.state
        if past_frames == 0 or self.batch.before.shape[1] < past_frames:
            return None
        return self.batch.before[:, -past_frames:]

    def is_only_first_frame(self, past_frames: int) -> bool:
        """Whether the step generates nothing but a frame without a past."""
        return self.batch.real.shape[1] == 1 and self.past(past_frames) is None


def carry(generated: Generated, carried: Carried | None, strides: Sequence[int]) -> Carried:
    """Returns what the next step needs of the frames generated so far.

    `strides` are those of the video discriminators.
    """
    frames = generated.image.detach()
    if carried:
        frames = torch.cat([carried.frames, frames], dim=1)
    needed = max(1, 2 * max(strides, default=0))  # a discriminator's group starts two strides before its last frame
    return Carried(generated.state.detached(), frames[:, -needed:])


def generated_frames(step_input: StepInput, fake: Generated, p: params.Train) -> list[Float[Tensor, "b_t 3 h w"]]:
    """The generated frames. If any was blended with the warped previous frame, also all frames before blending."""
    blended = p.generator.warping and not step_input.is_only_first_frame(p.generator.past_frames)
    return [frames_of(fake.image), frames_of(fake.raw)] if blended else [frames_of(fake.image)]


def frames_of(video: Float[Tensor, "b t c h w"]) -> Float[Tensor, "b*t c h w"]:
    """Makes one batch of all frames."""
    return video.flatten(0, 1)


def _resized(window: Window, kind: MapKind, factor: int) -> Window:
    """Divides height and width by `factor`, as NVIDIA's code does with Pillow. The optical flow is averaged."""
    size = [ceil(side / factor) for side in window["real"].shape[2:4]]

    def scaled(x: Shaped[Tensor, "*b h w c"], mode: str) -> Float[Tensor, "*b _ _ c"]:
        if not x.numel():  # CUDA cannot scale an empty batch, such as `before` in a sequence that starts from nothing
            return x.new_empty((*x.shape[:-3], *size, x.shape[-1]), dtype=torch.float32)
        images = x.flatten(0, -4).movedim(-1, 1).float()
        smaller = F.interpolate(images, size, mode=mode, antialias=mode == "bicubic")
        return smaller.movedim(1, -1).reshape(*x.shape[:-3], *size, x.shape[-1])

    found = dict(window)
    for name, x in window.items():
        if name in ("before", "real", "seen"):
            found[name] = scaled(x, "bicubic").round().clamp(0, 255).to(x.dtype)
        elif name.startswith(("optical_flow", "group_flow/")):
            found[name] = scaled(x, "area") / factor
        elif name in ("confidence", "appearance_id", *(one.name for one in kind)):
            nearest = scaled(x, "nearest-exact") if x.ndim == 5 else scaled(x[..., None], "nearest-exact")[..., 0]
            found[name] = nearest.to(x.dtype)
    return found


def _halved_frames(rgb: UInt8[Tensor, "b t h w 3"], times: int) -> Float[Tensor, "b t 3 _ _"]:
    return _halved(rgb.movedim(-1, -3).float() / 127.5 - 1, times)


def _face_points(faces: Int16[Tensor, "b t 2"], halvings: int) -> list[ImagePoint]:
    """Leaves out frames without a face, which have negative coordinates."""
    points = enumerate((faces // 2**halvings).flatten(0, 1).tolist())
    return [ImagePoint(number, x, y) for number, (x, y) in points if min(x, y) >= 0]


def _halved(x: Float[Tensor, "*b c h w"], times: int) -> Float[Tensor, "*b c _ _"]:
    for _ in range(times):
        x = halved(x) if x.numel() else x[..., ::2, ::2]  # pooling does not accept empty tensors
    return x


def _halved_flow(stored: Tensor, times: int) -> Float[Tensor, "*b 2 _ _"]:
    """Also halves the values, because they are in pixels."""
    return _halved(stored.movedim(-1, -3).float(), times) / 2**times


def batches(windows: Windows, numbers: Sequence[int], devices: Devices) -> Iterator[tuple[TrainingStep, Batch]]:
    """Yields the steps with these numbers, each with its batch."""

    def read(number: int) -> Window:
        with torch.cuda.device(devices.device):  # a new thread would use the first GPU
            return {name: x.pin_memory() for name, x in windows[number].items()}

    on_gpu = devices.device.type == "cuda"
    found = map_ahead(read, numbers, num_threads(windows.p.batch_size)) if on_gpu else map(windows.__getitem__, numbers)
    for number, window in zip(numbers, found, strict=True):
        step = windows.schedule[number]
        yield step, _batch(window, step, windows, devices)


def num_threads(batch_size: int) -> int:
    """The number of threads that read the next batches: this process's share of the cores."""
    share = len(os.sched_getaffinity(0)) // launch.this_process().local_world_size
    return max(1, min(share, MAX_SEQUENCES // batch_size))


def _batch(window: Window, step: TrainingStep, windows: Windows, devices: Devices) -> Batch:
    return Batch.of(window, step, windows.kind, devices.device, windows.p)


def start_of_sequence(windows: Windows, number: int, devices: Devices) -> StepInput:
    """The input of the step that started the sequence of this one."""
    step = windows.schedule[windows.schedule[number].sequence_start]
    return StepInput(step, _batch(windows[step.number], step, windows, devices), None)
