"""`vid2vid new --task pairs`: the targets are the footage, and the inputs are its only map."""

from dataclasses import dataclass, replace
from pathlib import Path
from statistics import median_low

import numpy as np
from jaxtyping import Float

from pipeline import params, paths
from pipeline.errors import InputError, format_names, with_unit
from pipeline.io.images.pixels import resized
from pipeline.maps.values import clip_stuck_pixels
from pipeline.params.extra_maps import INPUT
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.given_maps import GivenMap
from pipeline.preprocessing.clips.given_maps.files import find_map_files
from pipeline.preprocessing.clips.given_maps.reading import MapFiles
from pipeline.preprocessing.clips.sources import find_sequences
from pipeline.preprocessing.clips.trimming import keep_frame_range
from pipeline.project import pair_checks
from pipeline.project.choices import Choices
from pipeline.project.draft import Draft
from pipeline.project.footage_survey import make_draft
from pipeline.project.new_from_footage import GREY_LEVELS, add
from pipeline.project.raw_data import pair_layouts
from pipeline.runtime.progress import notice, notice_all, track
from pipeline.tasks import LOW

COMPARED_SEQUENCES = 8
LEAST_CORRELATION = 0.5
"""Of the brightness of an input and its target, if they resemble each other."""
LARGEST_CHANGE = 0.25
"""The share of the range of colours by which `train.generator.residual` can change the input."""
LUMA = np.array([0.299, 0.587, 0.114])
MATCHING_DIFFERENCE = 0.025
"""The largest mean difference of thumbnails, as a share of the range of colours, at which the input is the base frame.
Noise, blur and compression stay far below it."""


def run(
    name: str, path: Path, *, quick: bool, inputs: str = "", targets: str = "", choices: Choices | None = None
) -> None:
    """Adds the dataset. `inputs` and `targets` are the values of --input and --target."""
    root = paths.as_setting(path)
    if not root.is_dir():
        advice = pair_layouts.advice_for_clean_footage(root.parent, [root.name]) if root.is_file() else ""
        raise InputError(f"{path} is not a folder: give the one that holds both --input and --target{advice}")
    files = raw_files.names(root)
    choices = choices or Choices()
    layout = pair_layouts.find(root, [file for file in files if file not in choices.ignore_splits], inputs, targets)
    pair_checks.require_wide_range(root, [*layout.targets.values()])
    choices = replace(choices, footage=[layout.target_pattern], maps={INPUT: [layout.input_pattern]})
    draft = make_draft(name, path, "pairs", quick=quick, choices=choices)
    _drop_extra_targets(draft, files)
    _align_in_time(draft, files)
    given_inputs = _find_inputs(draft, files)
    for given in track(given_inputs, "checking the inputs", len(given_inputs)):
        given.paired()  # raises InputError for another shape
    notice_all(pair_checks.alignment_warnings(given_inputs))
    options: dict[str, bool | str] = {"smooth": True, "bicubic": True}
    if as_shown := any(_is_ordinary_footage(given.paired().maps) for given in given_inputs[:COMPARED_SEQUENCES]):
        options["as_shown"] = True
        given_inputs = [replace(given, as_shown=True) for given in given_inputs]
    if layer := choices.exr_layers.get(INPUT):
        options["layer"] = layer
    section = {"backend": "given", "options": options, "meaning": "picture"}
    draft.sections.setdefault("extra_maps", {})[INPUT] = section
    _choose_networks(draft, *_read_first_frames(draft, given_inputs))
    first = next(given_inputs[0].paired().maps.read([0], grey=False, name=INPUT, as_shown=as_shown))
    if "range" not in section and first.dtype == np.uint16:
        options["clip_stuck"] = True
    add(draft)


def _is_ordinary_footage(inputs: MapFiles) -> bool:
    """Returns True for 8 bits and for colour video. Raw thermal or depth values may be in a YUV video, but are grey."""
    if inputs.video and inputs.video.bits > 8 and inputs.is_colour_video:
        middle = next(inputs.read([len(inputs) // 2], grey=False, as_shown=True))
        return bool(inputs.video.display.curve or np.ptp(middle, axis=2).max() > GREY_LEVELS)
    return next(inputs.read([0], grey=False, name=INPUT)).dtype == np.uint8


def _choose_networks(draft: Draft, first: _FirstFrames | None, ratio: float) -> None:
    """Chooses the refiner and its base frame. `ratio`: the size of the targets, relative to the inputs."""
    may_refine = draft.choices.resolution != LOW and not (draft.choices.keeps_all or draft.choices.generator)
    scale = _input_scale(draft, ratio)
    if first and first.resemble_each_other():
        draft.tags.add("restoring")
        if first.white:
            draft.sections["extra_maps"][INPUT]["range"] = [0.0, first.white]
    if may_refine and first and first.match():
        draft.tags |= {"refiner", "refiner_alone", "restoring"}
        draft.change(train={"refiner": {"coarse_side": None, "input_scale": scale}})
        return
    if "refiner" in draft.tags:
        draft.change(train={"refiner": {"input_scale": scale}})
    if first and not draft.choices.generator and first.resemble_each_other():
        _choose_residual(draft, first)
    if not may_refine and ratio > 1 and min(draft.resolution.size) < min(draft.size) / ratio:
        notice("warning: the clips are smaller than the inputs, so the model cannot upscale: use --resolution source")


def _choose_residual(draft: Draft, first: _FirstFrames) -> None:
    if first.suit_residual():
        notice("The input resembles the target, so the generator learns only the difference: train.generator.residual.")
        draft.change(train={"generator": {"residual": True}})
    else:
        notice(
            "Small areas of the input differ strongly from the target, as a caption does, so the generator learns "
            "whole frames. If they do not matter, set train.generator.residual to true, which learns faster."
        )


def _drop_extra_targets(draft: Draft, files: list[str]) -> None:
    """Ends each target with its input."""
    last_frames = {}
    for given in track(_find_inputs(draft, files), "comparing the lengths", len(draft.footage)):
        name, targets = given.sequence.name, [*given.sequence.files]
        if len(targets) > 1 and len(given.files) > 1:
            length, extra = len(targets), len(pair_layouts.extra_at_end(targets, given.files))
        else:
            length = len(given.paired().numbers)
            extra = length - given.paired().num_paired
        if extra:
            notice(
                f"warning: {name}: dropping {with_unit(extra, 'frame')} at the end of the target, after its input ends"
            )
            last_frames[name] = length - extra - 1
            draft.footage[name] = keep_frame_range(draft.footage[name], [0, last_frames[name]])
    draft.source = draft.source.model_copy(update={"last_frames": last_frames})


def _align_in_time(draft: Draft, files: list[str]) -> None:
    """Sets `source.offsets`, and leaves out the frames of the targets that then have no input."""
    inputs = {given.sequence.name: given for given in _find_inputs(draft, files)}
    offsets, last_frames = pair_checks.measure_offsets([*inputs.values()]), dict(draft.source.last_frames)
    for name, offset in offsets.items():
        last = inputs[name].paired().num_paired - 1 + min(0, offset)
        if offset < 0:
            last_frames[name] = last
        draft.footage[name] = keep_frame_range(draft.footage[name], [max(0, offset), last])
    if offsets:
        notice(f"The inputs of {format_names([*offsets])} are shifted in time, so source.offsets aligns them.")
    draft.source = draft.source.model_copy(update={"offsets": offsets, "last_frames": last_frames})


def _find_inputs(draft: Draft, files: list[str]) -> list[GivenMap]:
    root, clips = Path(draft.source.path), load(paths.PARAMS).default_section(params.Clips)
    sequences = [sequence for sequence in find_sequences(draft.source, files) if sequence.name in draft.footage]
    input_files = find_map_files(INPUT, draft.source, sequences, root, files)
    layer = draft.choices.exr_layers.get(INPUT)
    return [GivenMap(INPUT, sequence, root, input_files[sequence.name], clips, layer) for sequence in sequences]


@dataclass(frozen=True)
class _FirstFrames:
    """Thumbnails of the first input and target of some training sequences, with levels from 0 to 1."""

    inputs: Float[np.ndarray, "n side side 3"]
    targets: Float[np.ndarray, "n side side 3"]
    white: float | None = None
    """The input value of level 1, if 16-bit or float inputs are as bright as their targets on their usual scale."""

    def resemble_each_other(self) -> bool:
        """Returns whether their brightness correlates, and small changes turn nearly all pixels into the target's."""
        correlation = np.corrcoef(self.inputs.mean(axis=-1).ravel(), self.targets.mean(axis=-1).ravel())[0, 1]
        usual_change = np.quantile(abs(self.inputs - self.targets), 0.95)
        return bool(correlation > LEAST_CORRELATION and usual_change < LARGEST_CHANGE)

    def suit_residual(self) -> bool:
        """Returns whether `train.generator.residual` also reaches the colours of small areas, such as a caption.

        Most colour footage has a few strongly coloured areas. So for a grey input, only the brightness counts.
        """
        change = self.inputs - self.targets
        if self.lack_colour():
            change = change @ LUMA
        return bool(np.quantile(abs(change), 0.999) < LARGEST_CHANGE)

    def match(self) -> bool:
        """Returns whether they are nearly equal at a low resolution, in all three colour channels."""
        difference = [resized((self.inputs - self.targets)[n], (16, 16)) for n in range(len(self.inputs))]
        return bool(np.abs(difference).mean() < MATCHING_DIFFERENCE and not self.lack_colour())

    def lack_colour(self) -> bool:
        """Returns whether the inputs are much greyer than the targets."""
        input_colour, target_colour = (np.ptp(frames, axis=-1).mean() for frames in (self.inputs, self.targets))
        return bool(input_colour < target_colour / 2 and target_colour > GREY_LEVELS / 255)


def _read_first_frames(draft: Draft, given_inputs: list[GivenMap]) -> tuple[_FirstFrames | None, float]:
    """Returns the thumbnails, or None if they cannot be compared, and the usual ratio of target to input size."""
    training = [given for given in given_inputs if given.sequence.name not in draft.tested]
    inputs, targets, ratios = [], [], []
    for given in training[:COMPARED_SEQUENCES]:
        opened, pairs = draft.footage[given.sequence.name], given.paired()
        first = opened.numbers[0] if opened.numbers else 0
        values = clip_stuck_pixels(next(pairs.read([first], grey=False, name=INPUT, as_shown=given.as_shown)))
        ratios.append(pairs.size[1] / len(values))
        if values.shape[2] in (1, 3):
            values = resized(values, pairs.size)[opened.picture.slices] if opened.picture else values
            inputs.append(np.broadcast_to(np.atleast_3d(resized(values, (64, 64))), (64, 64, 3)))
            targets.append(resized(next(opened.pictures()), (64, 64)))
    ratio = median_low(ratios)
    if not inputs:
        return None, ratio
    seen, wanted = np.nan_to_num(inputs), np.array(targets) / 255
    if not (np.ptp(seen) and np.ptp(wanted)):
        notice("warning: the first inputs or targets have one value in all pixels: check how they were saved")
        return None, ratio
    if seen.dtype == np.uint8:
        return _FirstFrames(seen / 255, wanted), ratio
    for white in (1.0, 65535.0):
        if abs(seen.mean() / white - wanted.mean()) < MATCHING_DIFFERENCE:
            return _FirstFrames(seen / white, wanted, white), ratio
    return _FirstFrames((seen - seen.min()) / np.ptp(seen), wanted), ratio


def _input_scale(draft: Draft, ratio: float) -> float | None:
    """Returns the size of the clips relative to the inputs, so that inference runs at the scale that the report scores.

    If --resolution makes the clips smaller than the inputs, returns None: all results then have that resolution.
    """
    shrinking = min(1.0, min(draft.resolution.size) / min(draft.size))
    scale = round(ratio * shrinking, 6)
    return None if shrinking < 1 and scale < 1 else scale
