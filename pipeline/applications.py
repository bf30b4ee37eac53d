"""The hooks of the applications in vid2vid_apps/: functions that replace the pipeline's own.

The pipeline reaches an application only through this table.
A hook with the name of a stage replaces the function of that stage.
It gets the same arguments: see engine/stages.py. The other hooks:

new           `vid2vid new`
demo          adds the dataset of a demo, if `new` is not enough
source        the module of a source with the name of the application: see preprocessing/clips/sources/
trial         the frames for `vid2vid check --backends`
needs         its weights, and the networks that its stages import by name: see `Needs`
model         its subclass of `Model`
network       its own generator, a `FrameGenerator`
statistics    what its exported model remembers of the training clips
export        the frames of a clip for other trainers
card          writes the card of its exported model
page          what `vid2vid play` shows
edit, keys    `vid2vid edit` and `vid2vid keys`
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from importlib import import_module
from typing import Any

from pipeline.runtime import allocator

HOOKS: dict[str | None, dict[str, str]] = {
    "edit": {
        "new": "new:run",
        "demo": "demos:add",
        "source": "clips:find_sequences",
        "needs": "needs:needs",
        "clips": "clips:run_sequence",
        "dataset": "dataset:run",
        "train": "training:run",
        "model": "model:EditModel",
        "network": "look.edit_network:EditNetwork",
        "statistics": "stored_segments:statistics",
        "evaluate": "scores:run",
        "report": "report:run",
        "card": "card:write",
        "edit": "page.command:run",
        "keys": "keyframes_command:list_and_add_keyframes",
    },
    "portrait": {
        "new": "new:run",
        "train": "training:run",
        "model": "model:PortraitModel",
        "network": "network:PortraitNetwork",
        "report": "report:run",
        "page": "page:make_application",
    },
    "person": {
        "new": "new:run",
        "needs": "needs:needs",
        "trial": "clips:trial_frames",
        "clips": "clips:run_sequence",
        "train": "training:run",
        "model": "model:PersonModel",
        "statistics": "figure.screen:statistics",
        "export": "figure.screen:frames_on_background",
        "evaluate": "scores:run",
        "report": "report:run",
    },
    "place": {
        "new": "new:run",
        "clips": "large_frames:run_sequence",
        "train": "training:run",
        "model": "model:PlaceModel",
        "evaluate": "scores:run",
        "report": "report:run",
    },
}
"""`module:function`, inside vid2vid_apps/APPLICATION/."""

OF_NETWORK = {hooks["network"].partition(":")[2]: name for name, hooks in HOOKS.items() if "network" in hooks}
"""By the class in generator.json."""


@dataclass(frozen=True)
class Needs:
    weights: Sequence[str] = ()
    """Names in weights.csv; * stands for any text."""
    networks: Mapping[str, str] = field(default_factory=dict)
    """Stage -> a module that it imports by name.
    So the device and the threads only count in the keys of datasets that use it."""
    versions: Mapping[str, int] = field(default_factory=dict)
    """Stage -> a version that counts in its keys, like that of a backend."""


@dataclass(frozen=True)
class Traits:
    """How the stages of an application differ from their declarations."""

    reads_footage_in: Sequence[str] = ()
    """Later stages that open the footage, because the clips do not store it. They also get the argument `root`."""
    single_cpu_job: Sequence[str] = ()
    """Stages whose hooks use neither the device nor subjobs."""
    has_predictable_clips: bool = True
    """False if the number and the keys of the clips are known only after they are computed."""


TRAITS: dict[str | None, Traits] = {
    "edit": Traits(
        reads_footage_in=("synthesize", "evaluate", "report"), single_cpu_job=("evaluate",), has_predictable_clips=False
    ),
}


def traits(application: str | None) -> Traits:
    return TRAITS.get(application, Traits())


def hook_name(application: str | None, hook: str) -> str | None:
    """Returns `module:function`, or None if the application does this as the pipeline does."""
    name = HOOKS.get(application, {}).get(hook)
    return f"vid2vid_apps.{application}.{name}" if name else None


def hook_module(application: str | None, hook: str) -> str | None:
    name = hook_name(application, hook)
    return name.partition(":")[0] if name else None


def load_hook(application: str | None, hook: str) -> Callable[..., Any] | None:
    """Imports and returns the function of a hook, or None if the application has no such hook."""
    module, _, name = (hook_name(application, hook) or "").partition(":")
    return getattr(import_module(module), name) if module else None


def run_command(application: str, hook: str, **arguments: Any) -> int | None:
    """Runs a command of an application, and returns its exit status."""
    with allocator.fast_imports():
        command = load_hook(application, hook)
    assert command, hook
    return command(**arguments)


def needs(application: str | None, source: object) -> Needs:
    """Returns the weights and networks that the application needs beyond those of the pipeline.

    `source`: the settings of the dataset's source.
    """
    own = load_hook(application, "needs")
    return own(source) if own else Needs()
