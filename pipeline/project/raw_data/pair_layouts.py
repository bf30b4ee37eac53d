"""Finds the patterns of the inputs and the targets in a folder of pairs."""

import re
from contextlib import suppress
from pathlib import Path

from pipeline.errors import BadFootage, InputError, format_names
from pipeline.io import ffmpeg_commands, images, patterns
from pipeline.io.file_order import sort_by_number
from pipeline.io.images.files import group_by_folder
from pipeline.io.path_forms import place_of
from pipeline.params.extra_maps import INPUT
from pipeline.preprocessing.clips import published_splits
from pipeline.preprocessing.clips.given_maps.files import MAP_FILES
from pipeline.preprocessing.clips.given_maps.paired_maps import have_similar_length
from pipeline.preprocessing.clips.published_splits.names import has_train_and_other
from pipeline.preprocessing.clips.sources import VIDEOS, pairing
from pipeline.project.choices import parse_pattern
from pipeline.runtime.progress import notice

USUAL_FOLDERS = {"--input": ("{name}_A", "trainA", "A"), "--target": ("{name}_B", "trainB", "B")}
"""Those of vid2vid, CycleGAN and pix2pix."""
TRAIN = re.compile(r"(?<![a-z])[Tt]rain(ing)?(?![a-z])")


class PairLayout:
    """Two patterns, and the ordered files that they give each sequence."""

    def __init__(self, files: list[str], input_pattern: str, target_pattern: str) -> None:
        self.input_pattern, self.target_pattern = input_pattern, target_pattern
        self.inputs = _by_sequence(patterns.match_maps(files, [input_pattern], [target_pattern]))
        self.targets = _by_sequence(patterns.match_footage(files, [target_pattern], {INPUT: [input_pattern]}))

    def targets_without_input(self) -> list[str]:
        """Returns their files or folders, except a few frames at the end of a sequence."""
        paired = self.targets.keys() & self.inputs.keys()
        dropped = {file for name in paired for file in extra_at_end(self.targets[name], self.inputs[name])}
        return [file for file in _without_partner(self.targets, self.inputs) if file not in dropped]


def find(root: Path, files: list[str], inputs: str, targets: str) -> PairLayout:
    """Returns the layout for the values of --input and --target. Raises InputError for targets without an input."""
    media = [file for file in files if file.lower().endswith(MAP_FILES)]
    input_pattern = _find_pattern("--input", inputs, root, media)
    target_pattern = _find_pattern("--target", targets, root, media)
    if input_pattern == target_pattern:
        raise InputError(f"--input and --target are both {input_pattern}: name two different ones")
    layout = _with_held_out_folders(PairLayout(media, input_pattern, target_pattern), root, media)
    if layout.targets.keys() - layout.inputs.keys():
        _drop_unlisted_targets(layout, root, files)
    if alone := layout.targets_without_input():
        raise InputError(
            f"these targets have no input: {format_names(alone)}; add their inputs, or move them away. "
            f"--input has the sequences {format_names(sorted(layout.inputs))}"
        )
    if alone := _without_partner(layout.inputs, layout.targets):
        notice(f"warning: these inputs have no target, and are not used: {format_names(alone)}")
    return layout


def _drop_unlisted_targets(layout: PairLayout, root: Path, files: list[str]) -> None:
    """Drops the targets without an input that a published split omits. The dataset leaves them out, too."""
    splits = published_splits.splits_of_sequences(root, files, layout.targets)
    if has_train_and_other(filter(None, splits.values())):
        layout.targets = {name: own for name, own in layout.targets.items() if splits[name] or name in layout.inputs}


def advice_for_clean_footage(root: Path, files: list[str]) -> str:
    """Returns the end of an error message, with commands that make pairs from the videos or else the images."""
    videos = [[file] for file in files if file.lower().endswith(VIDEOS)]
    commands = [
        ffmpeg_commands.convert(root, sort_by_number(group), video_filter, folder=side)
        for group in videos or group_by_folder(files, ".").values()
        for side, video_filter in (("A", "noise=alls=20:allf=t"), ("B", "null"))
    ]
    advice = f"; or if you have only clean footage, make noisy inputs, and give `new` the folder {ffmpeg_commands.OUT}:"
    return advice + ffmpeg_commands.as_lines(commands) if commands else ""


def _find_pattern(option: str, text: str, path: Path, files: list[str]) -> str:
    """Returns the pattern for a folder, a video or a pattern. Each sequence or split may have such a folder."""
    typed, top = (Path(one).expanduser().resolve() for one in (text, path))
    if text and typed.is_relative_to(top) and typed.parent.is_dir():  # as a shell completes it
        text = typed.relative_to(top).as_posix()
    if text.lower().endswith(VIDEOS) and patterns.NAME not in text:
        text = text.replace("*", patterns.NAME)
    given = parse_pattern(option, text, path).rstrip("/")
    folders = [given] if given else USUAL_FOLDERS[option]
    videos = [file for file in files if file.lower().endswith(VIDEOS)]
    for start in (parent + folder for folder in folders for parent in ("", "{name}/")):
        for end, among in {"": files, "/{name}.*": videos, "/{name}/{frame}.*": files, "/{frame}.*": files}.items():
            if patterns.match_maps(among, [start + end]):
                return start + end
    if not text:
        _reject_side_by_side(path, files)
    usual = " or ".join(USUAL_FOLDERS[option]).replace(patterns.NAME, "train")
    there = format_names(sorted({file.partition("/")[0] for file in files})) or "no videos or images"
    advice = advice_for_clean_footage(path, files) if option == "--input" and not text else ""
    raise InputError(
        f"{path} has no {text or usual}: "
        f"name two folders, videos or patterns in it with --input and --target; it has {there}{advice}"
    )


def _reject_side_by_side(root: Path, files: list[str]) -> None:
    """Raises InputError if the images are wide enough to hold both an input and its target."""
    folders = [sort_by_number(group) for group in group_by_folder(files, ".").values()]
    with suppress(BadFootage):
        sizes = (images.read_size(root / group[0]) for group in folders)
        if folders and all(width >= 2 * height for width, height in sizes):
            commands = [
                ffmpeg_commands.convert(root, group, f"crop=iw/2:ih:{left}:0", folder=side)
                for group in folders
                for side, left in (("A", "0"), ("B", "iw/2"))
            ]
            raise InputError(
                f"{root}: name two folders with --input and --target; or if each image shows an input and its target "
                f"side by side, split them, and give `new` the folder {ffmpeg_commands.OUT}:"
                + ffmpeg_commands.as_lines(commands)
            )


def _with_held_out_folders(layout: PairLayout, root: Path, files: list[str]) -> PairLayout:
    """Extends the patterns of training folders, such as train_sharp, to those of val and test."""
    given = layout.input_pattern, layout.target_pattern
    if not all(map(TRAIN.search, given)) or layout.targets_without_input():
        return layout
    wider = PairLayout(files, *(TRAIN.sub(patterns.NAME, pattern) for pattern in given))
    added = sorted({own[0] for own in wider.targets.values()} - {own[0] for own in layout.targets.values()})
    splits = published_splits.splits_of_files(root, files, added)
    held_out = [place_of(file) for file in added if splits[file] in published_splits.HELD_OUT]
    if not held_out:
        return layout
    if unfit := wider.targets_without_input() or sorted({*map(place_of, added)} - {*held_out}):
        raise InputError(
            f"the published split with {held_out[0]} is incomplete, because these targets have no input or no split: "
            f"{format_names(unfit)}; add their inputs, or move them away"
        )
    return wider


def extra_at_end(targets: list[str], inputs: list[str]) -> list[str]:
    """Returns the target images after the last one with an input, if they are only a few."""
    partners = pairing.partners(targets, inputs)
    is_prefix = len(partners) == len(inputs) and partners.keys() == set(targets[: len(inputs)])
    return targets[len(inputs) :] if is_prefix and have_similar_length(len(inputs), len(targets)) else []


def _by_sequence(names: dict[str, str]) -> dict[str, list[str]]:
    return {name: sort_by_number(files) for name, files in patterns.group_by_name(names).items()}


def _without_partner(sequences: dict[str, list[str]], others: dict[str, list[str]]) -> list[str]:
    alone = []
    for name, files in sequences.items():
        if name not in others:
            alone.append(files[0] if len(files) == 1 else place_of(files[0]))
        elif len(others[name]) > 1 and (partners := pairing.partners(files, others[name])):
            alone += [file for file in files if file not in partners]
    return alone
