"""Compares what `vid2vid new --task` writes with recipes.txt. UPDATE_SNAPSHOT=1 rewrites that file."""

import json
import os
from collections import defaultdict
from itertools import product
from pathlib import Path
from typing import get_args

import cv2
import numpy as np
import pytest

from pipeline import paths
from pipeline.__main__ import main
from pipeline.params.file import load
from pipeline.project import create, new_dataset, recipes
from pipeline.project.raw_data import footage_sizes, footage_source
from pipeline.tasks import TASKS
from tests.support.new_project import empty_project  # noqa: F401
from tests.support.pairs import colour, save
from tests.support.raw_folder import write

SNAPSHOT = Path(__file__).with_name("recipes.txt")
BUDGETS = {"quick": "--quick", "cpu": "", "gpu": "--gpus 4"}
SIZES = {"low": "--resolution low", "refined": "--resolution source"}
DIFFUSION = "--for diffusion --clip-frames 5 --fps 10"
FOOTAGE = {
    **{task: f"raw/a.mp4 --task {task}" for task in ("edges", "depth", "face", "person", "street")},
    "pretrained": "raw/a.mp4 --task street --weights-from ./model",
    "labelled": "raw/labelled --task street",
    "sparse": "raw/sparse --task street",
    "stills": "raw/labelled --task street --stills",
    **{kind: f"raw/{kind} --task pairs --input a --target b" for kind in ("equal", "darker", "inverted")},
}
CASES = {
    **{f"{name}/{size}": f"{FOOTAGE[name]} {SIZES[size]}" for name, size in product(FOOTAGE, SIZES)},
    **{f"{name}/export": f"{FOOTAGE[name]} --clip-frames 10" for name in ("person", "labelled", "equal")},
    **{f"{name}/diffusion": f"{FOOTAGE[name]} {DIFFUSION}" for name in ("person", "street")},
    **{f"{name}/application": FOOTAGE[name] for name in ("person", "street")},
    **{f"{name}/reference": f"{FOOTAGE[name]} --reference {SIZES['refined']}" for name in ("person", "face")},
    "street/no-edges": f"{FOOTAGE['street']} --no-edges",
    "labelled/no-edges": f"{FOOTAGE['labelled']} --no-edges {SIZES['refined']}",
    "stills/edges": f"{FOOTAGE['stills']} --edges",
}


def write_footage():
    """The frames are large enough for a refiner with every budget."""
    frames = np.array([cv2.resize(frame, (800, 648)) for frame in colour(0)])
    save("a.mp4", frames)
    for kind, inputs in {"equal": frames, "darker": frames - 19, "inverted": 255 - frames}.items():
        save(f"{kind}/a/one.mp4", inputs)
        save(f"{kind}/b/one.mp4", frames)
    labels = np.repeat(np.arange(3, dtype=np.uint8), 216)[:, None].repeat(800, axis=1)
    for kind, every in {"labelled": 1, "sparse": 5}.items():
        write(Path("raw", kind), {f"images/{t}.jpg": frame for t, frame in enumerate(frames)})
        write(Path("raw", kind), {f"labels/{t}.png": labels for t in range(0, len(frames), every)})
    config = json.dumps({"architectures": ["SegformerForSemanticSegmentation"]})
    write(Path("model"), dict.fromkeys(("config.json", "preprocessor_config.json", "model.safetensors"), config))


def flattened(settings, prefix=""):
    for name, value in settings.items():
        if isinstance(value, dict):
            yield from flattened(value, f"{prefix}{name}.")
        else:
            yield f"{prefix}{name} = {json.dumps(value)}".replace(f"{Path.cwd()}/", "")


def written_settings():
    return set(flattened(load(paths.PARAMS).entry("x").model_dump(mode="json", exclude_defaults=True)))


def format_snapshot(cases_by_setting):
    """Lists each setting with the budgets and cases that get it."""
    for setting, cases_by_budget in sorted(cases_by_setting.items()):
        yield setting
        for cases in dict.fromkeys(map(tuple, cases_by_budget.values())):
            budgets = [budget for budget, own in cases_by_budget.items() if tuple(own) == cases]
            yield f"    {', '.join(budgets)}: {'all' if len(cases) == len(CASES) else ' '.join(cases)}"


def compute_once(monkeypatch, module, name, key):
    """Lets a function reuse its result for arguments with the same key, because reading footage is slow."""
    function, results = getattr(module, name), {}

    def cached(*arguments):
        if key(*arguments) not in results:
            results[key(*arguments)] = function(*arguments)
        return results[key(*arguments)]

    monkeypatch.setattr(module, name, cached)


def source_key(name, path, files, task, all_params, choices):
    return path, task, choices.stills, choices.clip_frames


def test_overlays_name_only_known_tags():
    used = {condition.removeprefix("not ") for name in recipes.OVERLAYS for condition in name.split(", ")}
    assert used == {*get_args(recipes.Tag), *(task.name for task in TASKS.values() if task.takes("footage"))}


def test_matching_overlays_are_merged_deeply_and_in_order():
    overlays = {
        "not edges": {"train": {"steps": 1, "weights": {"flow": 1, "mask": 1}, "earlier_phases": [1, 2]}},
        "face, not quick": {"train": {"steps": 2}},
        "face, quick": {"train": {"weights": {"mask": 3}, "earlier_phases": [3]}},
    }
    recipes.settings_for({"gpu"}, overlays)["train"].clear()  # callers may change the result
    expected = {"steps": 1, "weights": {"flow": 1, "mask": 3}, "earlier_phases": [3]}
    assert recipes.settings_for({"face", "quick"}, overlays) == {"train": expected}


@pytest.mark.slow
def test_each_combination_gets_the_recorded_settings(monkeypatch):
    monkeypatch.setattr("pipeline.project.add_dataset.print_next_steps", lambda *_, **__: None)
    monkeypatch.setattr("pipeline.project.pair_checks.alignment_warnings", lambda _: [])
    monkeypatch.setattr("pipeline.project.resolution.face_crop_size", lambda *_: (648, 648))
    cut_out = {"cut_out": True, "real_pixels": True}
    monkeypatch.setattr("vid2vid_apps.person.new._person_source", lambda source, *_: source.model_copy(update=cut_out))
    compute_once(monkeypatch, footage_source, "find", source_key)
    compute_once(monkeypatch, footage_sizes, "open_sequences", lambda *arguments: repr(arguments))
    write_footage()
    paths.PARAMS.write_text(empty := create.new_params())
    source = load(paths.PARAMS).example("videos").source.as_settings()
    new_dataset.add("x", {"source": source, "segmentation": {"weights_from": "x"}})
    defaults = written_settings()
    cases_by_setting = defaultdict(lambda: defaultdict(list))
    for budget, case in product(BUDGETS, CASES):
        paths.PARAMS.write_text(empty)
        main(f"new {CASES[case]} {BUDGETS[budget]} --name x".split())
        for setting in written_settings() - defaults:
            cases_by_setting[setting][budget].append(case)
    snapshot = "\n".join([*format_snapshot(cases_by_setting), ""])
    if os.environ.get("UPDATE_SNAPSHOT"):
        SNAPSHOT.write_text(snapshot)
    assert snapshot.splitlines() == SNAPSHOT.read_text().splitlines()
