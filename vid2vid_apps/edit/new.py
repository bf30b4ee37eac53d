"""`vid2vid new PATH --task edit` adds the dataset of an edit, and writes frames to edit."""

import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from pipeline import paths
from pipeline.errors import InputError
from pipeline.io import outputs
from pipeline.io.images.files import filter_images
from pipeline.io.images.pixels import Picture, fitting_size
from pipeline.io.recording import DEFAULT_RATE, FrameFolder, Recording, open_recording, read_frame, recording_files
from pipeline.io.video.writing import describe_losses
from pipeline.params.entry_defaults import EDIT_CROP
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files, trimming
from pipeline.project import machine, new_dataset
from pipeline.runtime import log
from pipeline.runtime.progress import notice, notice_all, track
from pipeline.vision import visualize
from vid2vid_apps.edit import new_things, recipes
from vid2vid_apps.edit.clips import require_same_frames
from vid2vid_apps.edit.keyframes.files import find_keyframes, read_keyframe, record_draft
from vid2vid_apps.edit.survey import stored_survey

KEYFRAME_POSITIONS = (0.1, 0.5, 0.9)
"""Where the keyframes of a shot are, as shares of its length."""
SHORT_SHOT = 20
"""A shot with fewer frames gets one keyframe."""
SCENE_THRESHOLD = 3.0


def run(
    name: str,
    path: Path,
    edited: Path | None = None,
    *,
    quick: bool,
    truth: Path | None = None,
    masks: Mapping[str, Sequence[Path]] | None = None,
) -> None:
    """Adds the dataset of an edit to params.yaml, and prints what it has.

    `edited`: a folder of keyframes, or all frames after the edit.
    `truth`: all frames after the edit, only to score the result.

    `masks`: the masks of things, by what is done with them.
    """
    new_dataset.require_new(name, load(paths.PARAMS))
    path, edited = _footage_and_edit(path, edited)
    recording = open_footage(path)
    things = new_things.find_things(masks or {}, recording)
    notice_all(describe_losses(recording, is_prores=any(thing.do == "cut_out" for thing in things.values())))

    folder: Path | None = paths.keyframes(name)
    if edited is None and things:
        keyframes_summary = f"none; `vid2vid keys {name} --frame NUMBER` writes a frame to paint on"
    elif edited is None:
        keyframes_summary = _choose_keyframes(paths.keyframes(name), recording)
    elif edited.is_file() or _is_edited_throughout(open_footage(edited), recording):
        if things:
            raise InputError(
                f"--edited {edited} has all frames, but things only mix with keyframes: leave one of them out"
            )
        require_same_frames(open_footage(edited), recording)
        folder, truth = None, edited
        keyframes_summary = "the first four fifths of the pair are learned from, and the rest is scored"
    else:
        keyframes_summary = _copy_keyframes(edited, paths.keyframes(name), recording)

    recipe = recipes.QUICK_EDIT if quick else recipes.GOOD_EDIT
    source = _source_settings(path, folder, truth, recipe)
    if things:
        source["things"] = {thing_name: thing.do for thing_name, thing in things.items()}
    things_summary = new_things.copy_masks(things, paths.things(name), recording) if things else ""
    new_dataset.add(name, _dataset_settings(name, source, recipe, fitting_size(recording.size, recipe.side)))
    if not quick:
        machine.use_gpus()
    rate = f"; its rate is source.frames_per_second, now {DEFAULT_RATE}" if isinstance(recording, FrameFolder) else ""
    log.say(f"{paths.PARAMS} has {name} now:")
    log.say(f"  footage   {len(recording)} frames of {recording.width}x{recording.height}{rate}")
    log.say(f"  keyframes {keyframes_summary}")
    if things:
        return log.say(f"  things    {things_summary}")
    time = recipes.expected_edit_time(recipe.train, len(recording), recording.size)
    log.say(
        f"  time      {time}" + (" for a look, such as colouring; paint and grades need no training" if folder else "")
    )


def add_empty(name: str, path: Path) -> None:
    """Adds a dataset without keyframes or things, and reads only the first frame. `vid2vid edit` fills it."""
    recording, recipe = open_footage(path), recipes.QUICK_EDIT
    source = _source_settings(path, paths.keyframes(name), None, recipe)
    new_dataset.add(name, _dataset_settings(name, source, recipe, fitting_size(recording.size, recipe.side)))
    paths.keyframes(name).mkdir(parents=True, exist_ok=True)


def _footage_and_edit(path: Path, edited: Path | None) -> tuple[Path, Path | None]:
    """Returns the paths for params.yaml. In the layout of NVIDIA's vid2vid, `path` has both."""
    path = paths.as_setting(path)
    if edited:
        return path, paths.as_setting(edited)
    if not ((path / "train_A").is_dir() and (path / "train_B").is_dir()):
        return path, None
    notice("An edit learns from a few frames. To train vid2vid on all pairs, use --task pairs.")
    if (path / "test_A").is_dir():
        notice(f"{path / 'test_A'} is not used: the last fifth of train_A is scored")
    return path / "train_A", path / "train_B"


def _source_settings(
    path: Path, keyframes: Path | None, truth: Path | None, recipe: recipes.EditRecipe
) -> dict[str, Any]:
    return {
        "kind": "edit",
        "path": str(path),
        "keys": str(keyframes) if keyframes else None,
        "truth": str(truth) if truth else None,
        "truth_keys": recipe.truth_keys,
        "frames_per_second": float(DEFAULT_RATE),
        "scene_threshold": SCENE_THRESHOLD,
    }


def _dataset_settings(
    name: str, source: dict[str, Any], recipe: recipes.EditRecipe, size: tuple[int, int]
) -> dict[str, Any]:
    return {
        "source": source,
        "clips": {"width": size[0], "height": size[1], "max_repeated": None},
        "segmentation": {"backend": None, "weights_from": name},
        **{stage: {"backend": None} for stage in ("instances", "optical_flow", "edges", "pose")},
        "train": recipe.train | {"augmentation": {"crop": [min(EDIT_CROP, side) for side in size]}},
        "report": {"crf": 16},
    }


def open_footage(path: Path) -> Recording:
    if not path.exists():
        raise InputError(f"{path}: no such folder or file")
    files = recording_files(raw_files.names(path))
    if not files or (path.is_file() and filter_images(files)):
        raise InputError(f"{path}: an edit needs one video, or a folder of images; for many pairs, use --task pairs")
    return open_recording(raw_files.root(path), files)


def _is_edited_throughout(edited: Recording, recording: Recording) -> bool:
    """Returns whether most frames of `edited` differ from the footage.

    A folder with all frames may also have only a few edited ones.
    """
    if not isinstance(edited, FrameFolder):
        return True
    if len(edited) != len(recording) or len(edited) <= len(KEYFRAME_POSITIONS):
        return False
    samples = [round(share * (len(edited) - 1)) for share in (0.13, 0.37, 0.61, 0.83, 0.94)]
    keyframes = (read_keyframe(edited.path / edited.files[t], recording, t).keyframe for t in samples)
    return sum(bool(keyframe.changed.any()) for keyframe in keyframes) > len(samples) / 2


def _choose_keyframes(folder: Path, recording: Recording) -> str:
    """Writes frames of each shot to edit, but no empty frame and none of a fade. Returns a sentence about them."""
    is_clear = trimming.find(track(recording, "finding fades", len(recording))).kept
    if not is_clear.any():
        is_clear = ~is_clear
    shots = [[t for t in shot if is_clear[t]] for shot in stored_survey(recording, SCENE_THRESHOLD).shots]
    shots = [shot for shot in shots if shot]
    chosen = [
        shot[round(share * (len(shot) - 1))]
        for shot in shots
        for share in (KEYFRAME_POSITIONS if len(shot) >= SHORT_SHOT else [0.5])
    ]
    names = [write_frame(folder, recording, t).name for t in chosen]
    listed = ", ".join(names) if len(names) <= 6 else f"{len(names)} frames of {len(shots)} shots"
    return f"{folder}/ has {listed}: edit one or more in any program, and save them there"


def _copy_keyframes(edited: Path, folder: Path, recording: Recording) -> str:
    """Copies the edited frames into the project. Returns a sentence about them."""
    files, notices = find_keyframes(edited, recording_files(raw_files.names(edited)), recording)
    notice_all(notices)
    if not files:
        raise InputError(
            f"--edited: {edited} has no edited frame of this footage, with the number of its frame in its name"
        )
    if folder.resolve() != edited.resolve():
        with outputs.creating_folder("the folder for the keyframes", folder) as unfinished:
            unfinished.mkdir()
            for file in files.values():
                shutil.copyfile(file, unfinished / file.name)
    return f"{len(files)}, copied to {folder}/: make further changes there"


def write_frame(folder: Path, recording: Recording, t: int, result: Picture | None = None) -> Path:
    """Writes the `result` so far, or else the frame as it was filmed. Never replaces a file."""
    file = folder / f"frame_{recording.numbers[t]:04d}.png"
    if not file.exists():
        if result is not None:
            folder.mkdir(parents=True, exist_ok=True)
            record_draft(folder, result)
        with outputs.replacing(file) as unfinished:
            visualize.save(unfinished, read_frame(recording, t) if result is None else result)
    return file
