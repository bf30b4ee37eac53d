"""Converts a window to floats at the image size of the phase, and carries generated frames from step to step."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from math import ceil

import torch
import torch.nn.functional as F
from jaxtyping import Float, Int16, Int64, Integer, Shaped, UInt8
from torch import Tensor

from models.feature_encoder import class_colours
from models.maps import halve_size
from models.video_generator import Generated, State
from pipeline import params
from pipeline.inference.references import GUIDANCE, UNWARPED
from pipeline.inference.step import unwarped_input
from pipeline.io.arrays import CONFIDENT
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.tensors import foreground_from_maps, network_input, window_input
from pipeline.runtime.prefetch import map_in_threads
from pipeline.runtime.torchrun import share_of_cores
from pipeline.training.devices import Devices
from pipeline.training.excerpt import frame_groups
from pipeline.training.schedule import TrainingStep
from pipeline.training.timing import Stopwatch
from pipeline.training.windows import COARSE_MAPS, Window, Windows

MAX_READERS = 16
"""Threads of a process that read windows. More would mostly wait for Python's lock."""
READ_AHEAD_BYTES = 2_000_000_000
"""The size of the windows that a process reads ahead, at least one. Pinned, they take up to twice as much."""


@dataclass(frozen=True)
class VideoGroups:
    """The groups of three frames that one video discriminator sees. They are `stride` frames apart."""

    frames: Sequence[tuple[int, ...]]
    """Positions of each group's frames, counted from the end of the window: see `frame_groups`."""
    optical_flow: Float[Tensor, "b groups two 2 h w"]
    """From the second and the third frame of each group to the one before, in pixels."""


@dataclass(frozen=True)
class Batch:
    """What is known about the `t` frames to generate, and the `past` frames before them that the generator sees.

    Colours are in [-1, 1].
    """

    maps: Float[Tensor, "b past_and_t c h w"]
    """The generator's input: label maps, edges or poses."""
    foreground: Float[Tensor, "b past_and_t 1 h w"] | None
    """1 on foreground classes, or near people: see `foreground_from_maps`."""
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
    faces: Int64[Tensor, "faces 3"]
    """The center of each face: the index among the b * t real frames, x and y."""
    seen: Float[Tensor, "b past_and_t 3 h w"] | None = None
    """The real frames of `maps`, for the encoder. None if there is no encoder."""
    instance: Integer[Tensor, "b past_and_t h w"] | None = None
    """The instances in `seen`."""
    extra: dict[str, Tensor] = field(default_factory=dict)
    """Further arguments of the generator, such as the refiner's base frames or the references of a portrait."""
    colours: Float[Tensor, "b past_and_t 3 h w"] | None = None
    """The mean colour of each pixel's class, for `train.appearance: colours`."""
    accumulated: Sequence[Callable[[], Batch]] = ()
    """Each returns a further batch of the same step, for `train.accumulate`. Together, they would fill the device."""
    for_test_loss: Callable[[], StepInput] | None = None
    for_aucs: Callable[[], StepInput] | None = None
    """Each returns a batch of test clips, if that measurement is due after this step. It must be called once."""
    data_wait: Stopwatch | None = None
    """How long the device has waited until the window was read."""

    @classmethod
    def from_window(
        cls, window: Window, step: TrainingStep, kind: MapKind, device: torch.device, p: params.Train
    ) -> Batch:
        """Moves a window to the device, and converts it to floats at the image size of the step's phase."""
        halvings = p.generator.scales - step.phase.scales  # each unused scale halves the size of the frames
        # Find the faces on the CPU, because reading values from a GPU would wait for it
        faces = _face_points(window["faces"], halvings)
        window = {name: x.to(device, non_blocking=True) for name, x in (window | {"faces": faces}).items()}
        if "optical_flow" not in window:
            pixels = window["real"][..., 0]
            window["optical_flow"] = pixels.new_zeros((*pixels.shape, 2), dtype=torch.float16)
            window["confidence"] = pixels.new_zeros(pixels.shape)
        if halvings and p.downscaling == "paper":
            window = _downscale_window(window, kind, 2**halvings)
            halvings = 0
        maps = _map_channels(window, kind, halvings)
        confidence = _halve((window["confidence"] >= CONFIDENT).float().unsqueeze(-3), halvings)
        flow_by_stride = {
            int(name.split("/")[1]): flow for name, flow in window.items() if name.startswith("group_flow/")
        }
        instance = None
        if "appearance_id" in window:
            instance = window["appearance_id"][..., :: 2**halvings, :: 2**halvings]
        extra = {name.removeprefix("extra/"): x for name, x in window.items() if name.startswith("extra/")}
        if "base" in window:
            extra["base"] = _halve_frames(window["base"], halvings)
        if GUIDANCE in window:
            extra["guidance"] = window[GUIDANCE].movedim(-1, -3) / 255
        if UNWARPED in window:
            extra["reference"] = unwarped_input(window, kind)
        real = _halve_frames(window["real"], halvings)
        return cls(
            maps=maps,
            foreground=foreground_from_maps(maps, kind),
            before=_halve_frames(window["before"], halvings),
            real=real,
            optical_flow=_halve_flow(window["optical_flow"], halvings),
            confidence=(confidence >= 0.5).float(),  # halving gives values between 0 and 1
            groups={
                stride: VideoGroups(frame_groups(step, stride), _halve_flow(flow, halvings))
                for stride, flow in flow_by_stride.items()
            },
            faces=window["faces"],
            extra=extra,
            seen=_halve_frames(window["seen"], halvings) if "seen" in window else None,
            instance=instance,
            colours=class_colours(real, maps[:, :, : kind.num_labels]) if p.appearance == "colours" else None,
        )


@dataclass(frozen=True)
class CarriedState:
    """What a step passes to the next step of the same sequence, without gradients."""

    state: State
    frames: Float[Tensor, "b earlier 3 h w"]
    """The last generated frames. The video discriminators see them again, together with the next ones."""


@dataclass(frozen=True)
class StepInput:
    """All that a training step needs."""

    step: TrainingStep
    batch: Batch
    carried: CarriedState | None
    """None at the start of a sequence."""

    def past(self, past_frames: int) -> State | Float[Tensor, "b past 3 h w"] | None:
        """Returns what the generator continues: its own state, real frames, or None to start from nothing."""
        if self.carried:
            return self.carried.state
        if past_frames == 0 or self.batch.before.shape[1] < past_frames:
            return None
        return self.batch.before[:, -past_frames:]

    def is_only_first_frame(self, past_frames: int) -> bool:
        """Returns whether the step generates nothing but a frame without a past."""
        return self.batch.real.shape[1] == 1 and self.past(past_frames) is None


def carry_over(generated: Generated, carried: CarriedState | None, strides: Sequence[int]) -> CarriedState:
    """Returns what the next step needs of the frames generated so far.

    `strides` are those of the video discriminators.
    """
    frames = generated.image.detach()
    if carried:
        frames = torch.cat([carried.frames, frames], dim=1)
    needed = max(1, 2 * max(strides, default=0))  # a discriminator's group starts two strides before its last frame
    return CarriedState(generated.state.detached(), frames[:, -needed:])


def generated_frames(step_input: StepInput, fake: Generated, p: params.Train) -> list[Float[Tensor, "b_t 3 h w"]]:
    """Returns the versions of the generated frames that the losses compare with the real ones.

    The first is the result. If any frame was blended with the warped previous one, the second has all frames before
    blending.
    """
    blended = p.generator.warps and not step_input.is_only_first_frame(p.generator.past_frames)
    return [flatten_time(fake.image), flatten_time(fake.raw)] if blended else [flatten_time(fake.image)]


def flatten_time(video: Float[Tensor, "b t c h w"]) -> Float[Tensor, "b*t c h w"]:
    """Makes one batch of all frames."""
    return video.flatten(0, 1)


def _map_channels(window: Window, kind: MapKind, halvings: int) -> Float[Tensor, "b past_and_t c _ _"]:
    """Returns the generator's input, with height and width halved `halvings` times."""
    if COARSE_MAPS in window:
        return _halve(window[COARSE_MAPS].movedim(-1, -3), halvings)
    stored: Window = {condition.name: window[condition.name] for condition in kind}
    if not halvings:
        return window_input(stored, kind)
    # One frame after the other: together, the unhalved channels would need more memory than the training.
    frames = [
        dict(zip(stored, frame, strict=True)) for frame in zip(*(x.unbind(dim=1) for x in stored.values()), strict=True)
    ]
    return torch.stack([_halve(network_input(frame, kind), halvings) for frame in frames], dim=1)


def _downscale_window(window: Window, kind: MapKind, factor: int) -> Window:
    """Divides height and width by `factor`, as NVIDIA's code does with Pillow. The optical flow is averaged."""
    size = [ceil(side / factor) for side in window["real"].shape[2:4]]

    def resize(x: Shaped[Tensor, "*b h w c"], mode: str) -> Float[Tensor, "*b _ _ c"]:
        if not x.numel():  # CUDA cannot scale an empty batch, such as `before` in a sequence that starts from nothing
            return x.new_empty((*x.shape[:-3], *size, x.shape[-1]), dtype=torch.float32)
        images = x.flatten(0, -4).movedim(-1, 1).float()
        smaller = F.interpolate(images, size, mode=mode, antialias=mode == "bicubic")
        return smaller.movedim(1, -1).reshape(*x.shape[:-3], *size, x.shape[-1])

    smaller_window = dict(window)
    for name, x in window.items():
        if name in ("before", "real", "seen"):
            smaller_window[name] = resize(x, "bicubic").round().clamp(0, 255).to(x.dtype)
        elif name.startswith(("optical_flow", "group_flow/")):
            smaller_window[name] = resize(x, "area") / factor
        elif name in ("confidence", "appearance_id", COARSE_MAPS, *(condition.name for condition in kind)):
            nearest = resize(x, "nearest-exact") if x.ndim == 5 else resize(x[..., None], "nearest-exact")[..., 0]
            smaller_window[name] = nearest.to(x.dtype)
    return smaller_window


def _halve_frames(rgb: UInt8[Tensor, "b t h w 3"], times: int) -> Float[Tensor, "b t 3 _ _"]:
    return _halve(rgb.movedim(-1, -3).float() / 127.5 - 1, times)


def _face_points(faces: Int16[Tensor, "b t 2"], halvings: int) -> Int64[Tensor, "faces 3"]:
    """Returns the centre of each face, in the halved frames.

    Leaves out frames without a face, which have negative coordinates.
    """
    points = enumerate((faces // 2**halvings).flatten(0, 1).tolist())
    centers = [(number, x, y) for number, (x, y) in points if min(x, y) >= 0]
    return torch.tensor(centers, dtype=torch.int64).view(-1, 3)


def _halve(x: Float[Tensor, "*b c h w"], times: int) -> Float[Tensor, "*b c _ _"]:
    for _ in range(times):
        x = halve_size(x) if x.numel() else x[..., ::2, ::2]  # pooling does not accept empty tensors
    return x


def _halve_flow(stored: Tensor, times: int) -> Float[Tensor, "*b 2 _ _"]:
    """Halves the size of the optical flow `times` times, and also its values, because they are in pixels."""
    return _halve(stored.movedim(-1, -3).float(), times) / 2**times


def batches(
    windows: Windows, numbers: Sequence[int], devices: Devices, *, only_one_ahead: bool = False
) -> Iterator[tuple[TrainingStep, Batch]]:
    """Yields the steps with these numbers, each with its batch. `only_one_ahead` is for rare steps."""
    # On a CPU, a reading thread would take a core from one of PyTorch's threads, and the others would wait for it.
    on_gpu = devices.device.type == "cuda"
    loaded = (
        _read_ahead(windows, numbers, devices, only_one_ahead=only_one_ahead)
        if on_gpu
        else map(windows.__getitem__, numbers)
    )
    for number in numbers:
        step, data_wait = windows.schedule[number], Stopwatch(devices.device)
        if on_gpu and step.done == 0 and not only_one_ahead:  # PyTorch would keep the last phase's pinned memory
            torch._C._host_emptyCache()
        window = next(loaded)
        data_wait.stop()
        yield step, replace(_make_batch(window, step, windows, devices), data_wait=data_wait)


def _read_ahead(
    windows: Windows, numbers: Sequence[int], devices: Devices, *, only_one_ahead: bool
) -> Iterator[Window]:
    """Reads windows into pinned memory, with this process's share of the cores."""
    largest = 0

    def read(number: int) -> Window:
        nonlocal largest
        with torch.cuda.device(devices.device):  # a new thread would use the first GPU
            window = {name: x.pin_memory() for name, x in windows[number].items()}
        largest = max(largest, sum(x.nbytes for x in window.values()))
        return window

    def max_ahead() -> int:
        return 1 if only_one_ahead or not largest else max(1, READ_AHEAD_BYTES // largest)

    return map_in_threads(read, numbers, min(MAX_READERS, share_of_cores()), max_ahead)


def _make_batch(window: Window, step: TrainingStep, windows: Windows, devices: Devices) -> Batch:
    convert = partial(Batch.from_window, step=step, kind=windows.kind, device=devices.device, p=windows.p)
    if windows.p.accumulate == 1:
        return convert(window)
    chunks = zip(*(x.chunk(windows.p.accumulate) for x in window.values()), strict=True)
    first, *others = (dict(zip(window, chunk, strict=True)) for chunk in chunks)
    return replace(convert(first), accumulated=[partial(convert, other) for other in others])


def sequence_starts(windows: Windows, numbers: Sequence[int], devices: Devices) -> Callable[[], StepInput]:
    """Returns a function that returns `start_of_sequence` of one number after the other. It reads ahead."""
    starts = batches(
        windows, [windows.schedule[number].sequence_start for number in numbers], devices, only_one_ahead=True
    )
    return lambda: StepInput(*next(starts), None)


def start_of_sequence(windows: Windows, number: int, devices: Devices) -> StepInput:
    """Returns the input of the first step of the sequence to which the step `number` belongs."""
    step = windows.schedule[windows.schedule[number].sequence_start]
    return StepInput(step, _make_batch(windows[step.number], step, windows, devices), None)
