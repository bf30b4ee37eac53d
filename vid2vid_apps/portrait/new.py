"""`vid2vid new VIDEO --task portrait`: finds the face's crop, and adds a dataset that stores it at its own size."""

from dataclasses import replace
from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import find_sequences, open_sequence
from pipeline.project import estimates, new_dataset, recipes
from pipeline.project.clip_length import choose_clips_and_test_frames
from pipeline.project.raw_data import footage_source
from pipeline.runtime import log
from pipeline.tasks import TASKS

LARGEST = 1024
PORTRAIT_TRAINING: dict[str, Any] = {
    "generator": {"width": 16, "blocks": 2, "warping": False, "flow_from_maps": False},
    "earlier_phases": [],
    "steps": 500,
    "learning_rate": 0.002,
    "optimizer": "muon",
    "discriminators": False,
    "discriminators_see": "maps_and_frames",
    "window_frames": 1,
    "sequence_frames": 1,
    "batch_size": 1,
    "video_discriminator": {"strides": []},
    "weights": {"reconstruction": 10.0},
    "save_every": 100,
    "preview_every": 250,
    "checkpoints": {"keep": 0},
}
QUICK_PORTRAIT = recipes.Budget(pixels=0, train_frames=600, test_frames=60)
GOOD_PORTRAIT = replace(QUICK_PORTRAIT, train_frames=3000)
"""The same training; from long footage, more frames are looked at. The size is that of the footage."""


def run(name: str, path: Path, *, quick: bool) -> None:
    all_params, path = load(paths.PARAMS), paths.as_setting(path)
    new_dataset.require_new(name, all_params)
    if not path.exists():
        raise InputError(f"{path}: no such folder or file")
    files = raw_files.names(path)
    source = footage_source.with_face(
        footage_source.find(name, path, files, TASKS["portrait"], all_params)[0], all_params
    )
    source = source.model_copy(update={"one_crop": True})
    if len(sequences := find_sequences(source, files)) > 1:
        raise InputError(
            f"{path} has {len(sequences)} videos, but a portrait is made of one: name that file, or use --task face"
        )
    log.say("finding the face")
    footage = open_sequence(sequences[0], raw_files.root(path))
    budget = QUICK_PORTRAIT if quick else GOOD_PORTRAIT
    assert footage.box
    clips, test_frames = choose_clips_and_test_frames(
        {sequences[0].name: footage}, budget, all_params.default_section(params.Clips)
    )
    side = max(32, min(footage.box.width, LARGEST))
    settings = {
        "source": source.as_settings() | {"test_frames": test_frames},
        "clips": clips.model_dump() | {"width": side, "height": side, "max_repeated": None},
        "segmentation": {"backend": None, "weights_from": name},
        **{stage: {"backend": None} for stage in ("instances", "optical_flow")},
        "edges": {"backend": "face_landmarks", "smooth": 0.7},  # more would hide blinks
        "train": PORTRAIT_TRAINING,
    }
    new_dataset.add(name, settings)
    log.say(
        f"{paths.PARAMS} has {name} now:\n  footage   {footage.num_frames} frames; "
        f"the last {test_frames} are for testing"
    )
    seconds = 140 + min(footage.num_frames, budget.train_frames) * (0.1 + 0.2 * side**2 / 1e6)
    log.say(f"  result    {side}x{side}\n  time      {estimates.describe_time_on_two_cores(seconds)}")
    log.say("A portrait holds photographs of a real person: ask for their consent.")
