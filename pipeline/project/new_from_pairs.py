"""`vid2vid new --task pairs`: the targets are the footage, and the inputs are its only map."""

from dataclasses import dataclass, replace
from pathlib import Path
from statistics import median_low

import numpy as np
from jaxtyping import Float

from pipeline import paths
from pipeline.clips import given_maps, raw_files
from pipeline.clips.given_maps.files import MAP_FILES, find_map_files
from pipeline.clips.sources import VIDEOS, find_sequences, pairing
from pipeline.errors import InputError, format_names
from pipeline.io import patterns
from pipeline.io.images.pixels import resized
from pipeline.io.path_forms import place_of
from pipeline.params.extra_maps import INPUT
from pipeline.progress import notice
from pipeline.project.choices import Choices, parse_pattern
from pipeline.project.new_from_footage import GREY_LEVELS, Draft, add, make_draft
from pipeline.project.recipes import GENERATING, RESTORING
from pipeline.project.resolution import LOW

USUAL_SUFFIX = {"--input": "_A", "--target": "_B"}
"""Of the folders of NVIDIA's code, such as train_A and test_B."""

COMPARED_SEQUENCES = 8
LEAST_CORRELATION = 0.5
"""Of the brightness of an input and its target, if they resemble each other."""
LARGEST_CHANGE = 0.25
"""The share of the range of colours by which `train.generator.residual` can change the input."""
MATCHING_DIFFERENCE = 0.025
"""The largest mean difference of thumbnails, as a share of the range of colours, at which the input is the base frame.
Noise, blur and compression stay far below it."""


def run(
    name: str, path: Path, *, quick: bool, inputs: str = "", targets: str = "", choices: Choices | None = None
) -> None:
    """Adds the data set. `inputs` and `targets` are the values of --input and --target."""
    if not path.expanduser().is_dir():
        raise InputError(f"{path} is not a folder: give the one that holds both --input and --target")
    files = [file for file in raw_files.names(paths.as_setting(path)) if file.lower().endswith(MAP_FILES)]
    input_pattern = _find_pattern("--input", inputs, path, files)
    target_pattern = _find_pattern("--target", targets, path, files)
    _check_partners(files, input_pattern, target_pattern)
    choices = replace(choices or Choices(), footage=[target_pattern], maps={INPUT: [input_pattern]})
    draft = make_draft(name, path, "pairs", quick=quick, choices=choices)
    options = {"smooth": True, "bicubic": True}
    draft.sections["extra_maps"][INPUT] = {"backend": "given", "options": options, "meaning": "picture"}
    _choose_networks(draft, *_read_first_frames(draft, files))
    add(draft)


def _choose_networks(draft: Draft, first: "_FirstFrames | None", ratio: float) -> None:
    """Chooses the refiner and its base frame. `ratio`: the size of the targets, relative to the inputs."""
    may_refine = draft.choices.resolution != LOW and not draft.choices.keeps_all
    scale = _input_scale(draft, ratio)
    if first and first.white and first.resemble_each_other():
        draft.sections["extra_maps"][INPUT]["range"] = [0.0, first.white]
    if may_refine and first and first.match():
        draft.add_refiner(**RESTORING, **draft.recipe.refiner_alone, coarse_side=None, input_scale=scale)
        return
    if draft.resolution.coarse_side:
        draft.add_refiner(**RESTORING if first and first.resemble_each_other() else GENERATING, input_scale=scale)
    if first and first.suit_residual():
        notice("The input resembles the target, so the generator learns only the difference: train.generator.residual.")
        draft.set_generator(residual=True)
    if not may_refine and ratio > 1 and min(draft.resolution.size) < min(draft.size) / ratio:
        notice("warning: the clips are smaller than the inputs, so the model cannot upscale: use --resolution source")


def _find_pattern(option: str, text: str, path: Path, files: list[str]) -> str:
    """Returns the pattern for a folder, a video or a pattern. Each sequence or split may have such a folder."""
    typed, top = (Path(one).expanduser().resolve() for one in (text, path))
    if text and typed.is_relative_to(top) and typed.parent.is_dir():  # as a shell completes it
        text = typed.relative_to(top).as_posix()
    if text.lower().endswith(VIDEOS) and patterns.NAME not in text:
        text = text.replace("*", patterns.NAME)
    given = parse_pattern(option, text, path).rstrip("/") or "{name}" + USUAL_SUFFIX[option]
    videos = [file for file in files if file.lower().endswith(VIDEOS)]
    for start in (given, "{name}/" + given):
        for end, among in {"": files, "/{name}.*": videos, "/{name}/{frame}.*": files, "/{frame}.*": files}.items():
            if patterns.match_maps(among, [start + end]):
                return start + end
    there = format_names(sorted({file.partition("/")[0] for file in files})) or "no videos or images"
    raise InputError(
        f"{path} has no {text or 'train' + USUAL_SUFFIX[option]}: "
        f"name two folders, videos or patterns in it with --input and --target; it has {there}"
    )


def _check_partners(files: list[str], input_pattern: str, target_pattern: str) -> None:
    """Raises InputError for targets without an input. Warns of inputs without a target."""
    if input_pattern == target_pattern:
        raise InputError(f"--input and --target are both {input_pattern}: name two different ones")
    inputs = patterns.group_by_name(patterns.match_maps(files, [input_pattern], [target_pattern]))
    targets = patterns.group_by_name(patterns.match_footage(files, [target_pattern], {INPUT: [input_pattern]}))
    if alone := _without_partner(targets, inputs):
        raise InputError(
            f"these targets have no input: {format_names(alone)}; add their inputs, or move them away. "
            f"--input has the sequences {format_names(sorted(inputs))}"
        )
    if alone := _without_partner(inputs, targets):
        notice(f"warning: these inputs have no target, and are not used: {format_names(alone)}")


def _without_partner(sequences: dict[str, list[str]], others: dict[str, list[str]]) -> list[str]:
    alone = []
    for name, files in sequences.items():
        if name not in others:
            alone.append(files[0] if len(files) == 1 else place_of(files[0]))
        elif len(others[name]) > 1 and (partners := pairing.partners(files, others[name])):
            alone += [file for file in files if file not in partners]
    return alone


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
        return bool(correlation > LEAST_CORRELATION and self._change(0.95) < LARGEST_CHANGE)

    def suit_residual(self) -> bool:
        """Returns whether `train.generator.residual` also reaches the colours of small areas, such as a caption."""
        return self.resemble_each_other() and self._change(0.999) < LARGEST_CHANGE

    def match(self) -> bool:
        """Returns whether they are nearly equal at a low resolution, in all three colour channels."""
        difference = [resized((self.inputs - self.targets)[n], (16, 16)) for n in range(len(self.inputs))]
        input_colour, target_colour = (np.ptp(frames, axis=-1).mean() for frames in (self.inputs, self.targets))
        lacks_colour = input_colour < target_colour / 2 and target_colour > GREY_LEVELS / 255
        return bool(np.abs(difference).mean() < MATCHING_DIFFERENCE and not lacks_colour)

    def _change(self, quantile: float) -> float:
        return float(np.quantile(abs(self.inputs - self.targets), quantile))


def _read_first_frames(draft: Draft, files: list[str]) -> tuple[_FirstFrames | None, float]:
    """Returns the thumbnails, or None if they cannot be compared, and the usual ratio of target to input size."""
    root, footage = Path(draft.source.path), draft.training_footage
    sequences = [sequence for sequence in find_sequences(draft.source, files) if sequence.name in footage]
    map_files = find_map_files(INPUT, draft.source, sequences, root, files)
    inputs, targets, ratios = [], [], []
    for sequence in sequences[:COMPARED_SEQUENCES]:
        opened = footage[sequence.name]
        pairs = given_maps.pair_with_frames(sequence, root, map_files[sequence.name])
        values = next(pairs.read([opened.numbers[0] if opened.numbers else 0], grey=False, name=INPUT))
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


def _input_scale(draft: Draft, ratio: float) -> float:
    """Returns the ratio of the training pairs. If the clips are smaller than the targets, they upscale less."""
    shrinking = min(draft.resolution.size) / min(draft.size)
    is_downscaled = draft.choices.resolution.endswith("p") and ratio > 1
    return round(max(1.0, ratio * shrinking) if is_downscaled else ratio, 6)
