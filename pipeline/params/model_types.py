"""The types of model, and what each of them cannot do. The tasks of `vid2vid new` are in pipeline/tasks.py."""

from typing import Literal

from pipeline.errors import InputError

ModelType = Literal["maps", "cut_out", "portrait", "edit"]
"""maps: frames are generated from labels, edges or poses. cut_out: from poses, of a person who is then put before their
background.
portrait: real frames of a face are moved by landmarks. edit: the change in some edited frames is carried to all others.
"""
Application = Literal["edit", "portrait", "person", "place"]
"""What is built on the pipeline. The paper's datasets use none of them."""
Ability = Literal[
    "tables", "play", "onnx", "stored_maps", "whole_frame", "backends", "export_maps", "saved_steps", "compare"
]
"""stored_maps: `vid2vid synthesize` takes maps or a clip in place of a video, and can begin with given frames."""

_NEEDS_WHOLE_VIDEO = (
    "{name} is an edit, which needs a whole video: use `vid2vid synthesize --video`, or export it without --onnx"
)
_ONLY_VIDEO = "{name} only takes --video, without --first-frames and --image-generator: "
_NO_SAVED_STEPS = "edits and portraits are whole only at their end: to end {name} now, set train.stop_at"
_NO_WHOLE_FRAME = "--whole-frame is for portraits, but {name} was trained on {maps}"

REFUSALS: dict[ModelType, dict[Ability, str]] = {
    "maps": {"whole_frame": _NO_WHOLE_FRAME},
    "cut_out": {"whole_frame": _NO_WHOLE_FRAME},
    "portrait": {
        "saved_steps": _NO_SAVED_STEPS,
        "export_maps": "{name} has no maps to export, because its task is portrait: `vid2vid export` copies its model",
        "tables": (
            "{name} is a portrait, but the paper's tables compare models of sketches: make a dataset with --task face"
        ),
        "onnx": (
            "{name} is a portrait, which has no ONNX form: export it without --onnx, or train a model with --task face"
        ),
        "stored_maps": _ONLY_VIDEO
        + "it is a portrait, which is made of its own footage; a model of the task face takes maps and first frames",
    },
    "edit": {
        "saved_steps": _NO_SAVED_STEPS,
        "compare": "{name} is an edit: compare its result with `vid2vid score`",
        "export_maps": "{name} has no maps to export, because its task is edit: `vid2vid export` copies its model",
        "backends": "{name} is an edit, which has no backends: leave out --backends",
        "tables": "{name} is an edit, but the paper's tables compare models of maps: its report has the scores",
        "play": _NEEDS_WHOLE_VIDEO,
        "onnx": _NEEDS_WHOLE_VIDEO,
        "stored_maps": _ONLY_VIDEO + "it is an edit, which changes the frames of a video",
        "whole_frame": _NO_WHOLE_FRAME,
    },
}
"""For each type, what it cannot do, with the message that says so. It can do all that is not listed."""


def application_of(model_type: ModelType, *, has_full_size: bool) -> Application | None:
    """Returns the application that a type of model uses, or None for the paper's pipeline alone."""
    if model_type == "maps":
        return "place" if has_full_size else None
    return "person" if model_type == "cut_out" else model_type


def has_ability(model_type: ModelType, ability: Ability) -> bool:
    return ability not in REFUSALS[model_type]


def require_ability(model_type: ModelType, ability: Ability, name: str, *, maps: str = "") -> None:
    """Raises InputError if the type of model lacks the ability.

    For the message: `name` of the dataset or model, and the `maps` that it sees.
    """
    if not has_ability(model_type, ability):
        raise InputError(REFUSALS[model_type][ability].format(name=name, maps=maps))
