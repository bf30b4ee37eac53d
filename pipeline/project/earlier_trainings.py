"""Finds the saved states of trainings that a release before 0.19 has begun, and moves them to today's keys.

Nothing records the settings of a saved state, so this computes the key of those releases.
"""

import json
import shutil
from collections.abc import Iterator
from contextlib import suppress
from functools import reduce
from itertools import product
from typing import Any

from pipeline import params, paths
from pipeline.engine.cache.training_keys import TrainingKeys
from pipeline.engine.job_interface import Inputs
from pipeline.io import outputs
from pipeline.params import earlier
from pipeline.params.file import merge
from pipeline.runtime.hashing import key_of
from pipeline.training import phase_cache

CODE = {
    "segmentation_model": "7f1ad8f6e73ce8bdec156ec0f175e01d0ffc54ccde6154f6fe02edc71ce9fffe",
    "train": "247ef8d5531c0ba1af12246d658b93bd5b4e3ff604212777d5a69ee85c0ab8ba",
    "train_image_generator": "247ef8d5531c0ba1af12246d658b93bd5b4e3ff604212777d5a69ee85c0ab8ba",
    "methods": "24b5fedab484cbfba2b84fc3ca434f3e6b2426b3d1fda432d44bf9de7af93ca7",
}
LIBRARIES = {"opencv-python-headless": "4.13.0.92", "numpy": "2.4.6", "timm": "1.0.31"}
LIBRARIES |= {"torch": "2.15.0", "torchvision": "0.29.2"}
"""These constants stood for version 1 of a stage."""
PHASE = "steps learning_rate decay_from window_frames sequence_frames double_every batch_size discriminators"
ALWAYS_IN_KEY = {
    "SegmentationModel": "architecture backbone_weights enlarge label_every crop scale_range balance steps batch_size "
    "learning_rate precision seed",
    "Phase": f"{PHASE} scales only_finest",
    "Train": f"{PHASE} generator appearance image_discriminator video_discriminator face_discriminator gan weights "
    "vgg_weights vgg_imagenet_norm initial_weights earlier_phases gradient_frames start_from_nothing augmentation "
    "ema_decay validation checkpoints log_every preview_every precision seed",
    "Generator": "width downsamplings blocks fine_blocks scales past_frames architecture norm foreground warping blend "
    "mask each_alone",
    "Augmentation": "flip scale_range crop spacing drop_parts",
    "FaceDiscriminator": "width layers scales side",
    "RefinerTraining": "coarse_side",
    "TrainImageGenerator": "enabled generator scales steps learning_rate batch_size",
    "Synthesize": "first_frame crf",
}
"""The settings that counted also with their default value. In other classes, all did."""
UNLESS_OLD = {"discriminators_see": "maps_and_frames", "mobilenet_weights": None, "flow_from_maps": False}
MOST_THREADS = 64


def move(keys: TrainingKeys, inputs: Inputs) -> str | None:
    """Moves the work folder and the phases of a job. Returns its earlier key if it is finished."""
    store, key, stage = keys.store, keys.choose(inputs), keys.stage
    if stage.version > 1:  # those releases had only version 1
        return None
    fields = {name: value for name, value in keys.key_fields(inputs).items() if name != "versions"}
    fields |= {"code": CODE[stage.name], "libraries": LIBRARIES | ({"av": "18.1.0"} if stage.name == "methods" else {})}
    if inputs.get("method") == "each_alone":
        fields["inputs"] = inputs | {"method": earlier.ABLATION_WAS}
    if stage.caches_phases:
        _move_phases(keys, inputs, fields)
    unfinished, stored = store.unfinished(), {*store.keys()}
    if keys.is_current(inputs) or key in unfinished | stored:
        return None
    machines = product(("cpu", "cuda"), {keys.threads, *range(1, MOST_THREADS + 1)})
    for parameters, (device, threads) in product(_parameters(keys), machines):
        old = key_of(fields | {"parameters": parameters, "device": device, "threads": threads})
        if old in stored | keys.in_use:
            return old
        if old in unfinished:
            store.claim([key])
            with suppress(OSError):  # the curves may be in another project
                paths.watch(keys.dataset, stage.name, old).rename(paths.watch(keys.dataset, stage.name, key))
            shutil.rmtree(store.work_path(key), ignore_errors=True)
            store.work_path(old).rename(store.work_path(key))
            break
    return None


def _parameters(keys: TrainingKeys) -> Iterator[dict[str, Any]]:
    """Yields the settings in the earlier key, with each value of the switches that no longer exist."""
    sections = {name: _key_fields(section) for name, section in keys.sections.items()}
    p = keys.sections["p"]
    switches: list[dict[str, Any]] = [{"join_kinds": True}]
    if isinstance(p, params.Train):
        switches = [{"augmentation": {"whole_things": True}}, {"ema_debias": True}, {"compile": True}]
        sections["p"]["compile"] = False
        if p.initial_weights:
            sections["p"].pop("initial_channels", None)
            sections["p"] |= {"initial_channels": "by_name"} if p.initial_channels == "by_name" else {}
    for chosen in product(*(({}, switch) for switch in switches)):
        yield sections | {"p": reduce(merge, chosen, sections["p"])}


def _key_fields(section: params.Section) -> dict[str, Any]:
    fields, values = section.key_fields(), dict(section)
    for name in ALWAYS_IN_KEY.get(type(section).__name__, " ".join(values)).split():
        value = values[name]
        if isinstance(value, params.Section):
            value = _key_fields(value)
        fields[name] = [*map(_key_fields, value)] if name == "earlier_phases" else value
    fields |= {name: values[name] for name in UNLESS_OLD.keys() & values}
    return {name: value for name, value in fields.items() if value != UNLESS_OLD.get(name, earlier.ABSENT)}


def _move_phases(keys: TrainingKeys, inputs: Inputs, fields: dict[str, Any]) -> None:
    p, image = keys.sections["p"], keys.sections.get("image")
    assert isinstance(p, params.Train)
    networks = {"image": image.generator.model_dump()} if isinstance(image, params.TrainImageGenerator) else {}
    folder = keys.store.phases / key_of(
        fields | {"parameters": {"p": None} | networks, "device": None, "threads": None}
    )
    accepted = [phase_cache.shared_settings(p, parameters["p"]) for parameters in _parameters(keys)]
    for file in [*folder.glob(f"*/{phase_cache.SETTINGS}")]:
        first, *phases = json.loads(file.read_text())
        machine = {name: value for name, value in first.items() if name.startswith(phase_cache.MACHINE)}
        shared = {
            name: first[name] for name in first.keys() - machine if name.split(".")[1] not in phase_cache.NOT_COMPARED
        }
        if shared in accepted:
            new = keys.phases(inputs) / file.parent.name
            new.parent.mkdir(exist_ok=True)
            phase_cache.link_folder(file.parent, new)
            (new / f"{keys.choose(inputs)}.uses").touch()
            phases = [{name: value for name, value in phase.items() if name != "input_scale"} for phase in phases]
            with outputs.replacing(new / phase_cache.SETTINGS) as settings:
                settings.write_text(json.dumps([phase_cache.shared_settings(p, p.key_fields()) | machine, *phases]))
            file.unlink()
            shutil.rmtree(file.parent)
