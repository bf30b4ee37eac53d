"""`vid2vid new --task pairs`: the targets are the footage, and the inputs are its only map."""

from dataclasses import replace
from pathlib import Path

import numpy as np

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
from pipeline.project.new_from_footage import Draft, add, make_draft

USUAL_SUFFIX = {"--input": "_A", "--target": "_B"}
"""Of the folders of NVIDIA's code, such as train_A and test_B."""

COMPARED_SEQUENCES = 8
LEAST_CORRELATION = 0.5
"""Of the brightness of an input and its target, if they resemble each other."""
LARGEST_CHANGE = 0.25
"""The share of the range of colours by which `train.generator.residual` can change the input."""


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
    draft.sections["extra_maps"][INPUT] = {"backend": "given", "options": {"smooth": True}, "meaning": "picture"}
    if _resemble_each_other(draft, files):
        notice("The input resembles the target, so the model learns only the difference: train.generator.residual.")
        draft.set_generator(residual=True)
    add(draft)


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
        raise InputError(f"these targets have no input: {format_names(alone)}; add their inputs, or move them away")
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


def _resemble_each_other(draft: Draft, files: list[str]) -> bool:
    """Returns whether small changes turn the inputs into the targets, in the first frames of training sequences."""
    root, footage = Path(draft.source.path), draft.training_footage
    sequences = [sequence for sequence in find_sequences(draft.source, files) if sequence.name in footage]
    map_files = find_map_files(INPUT, draft.source, sequences, root, files)
    inputs, targets = [], []
    for sequence in sequences[:COMPARED_SEQUENCES]:
        opened = footage[sequence.name]
        pairs = given_maps.pair_with_frames(sequence, root, map_files[sequence.name])
        values = next(pairs.read([opened.numbers[0] if opened.numbers else 0], grey=False, name=INPUT))
        if values.shape[2] not in (1, 3):
            return False
        values = resized(values, pairs.size)[opened.picture.slices] if opened.picture else values
        inputs.append(np.broadcast_to(np.atleast_3d(resized(values, (64, 64))), (64, 64, 3)))
        targets.append(resized(next(opened.pictures()), (64, 64)))
    seen, wanted = np.nan_to_num(inputs), np.array(targets) / 255
    if not (np.ptp(seen) and np.ptp(wanted)):
        notice("warning: the first inputs or targets have one value in all pixels: check how they were saved")
        return False
    levels = seen / 255 if seen.dtype == np.uint8 else (seen - seen.min()) / np.ptp(seen)
    correlation = np.corrcoef(levels.mean(axis=-1).ravel(), wanted.mean(axis=-1).ravel())[0, 1]
    return bool(correlation > LEAST_CORRELATION and np.quantile(abs(levels - wanted), 0.95) < LARGEST_CHANGE)
