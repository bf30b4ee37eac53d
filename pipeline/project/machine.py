"""Chooses the section `machine` of params.yaml from what this process may use."""

from math import ceil
from typing import Any

from ruamel.yaml.comments import CommentedMap

from pipeline import params, paths
from pipeline.errors import InputError, with_unit
from pipeline.params.file import load
from pipeline.params.preprocessing import DEEPLABV3
from pipeline.project import edit_params
from pipeline.runtime import gpu_checks, log, nvidia_driver
from pipeline.runtime.machine_variables import is_overridden, setting_name
from pipeline.runtime.progress import notice
from pipeline.runtime.resources import cores, memory

MOST_THREADS = 8
"""More threads of torch mostly wait for each other."""
BYTES_PER_WORKER = 3_500_000_000
"""Memory that is set aside for a worker and its network. A laptop with 8 GB gets two workers."""


def threads() -> int:
    return min(cores(), MOST_THREADS)


def workers() -> int:
    return max(1, min(cores(), memory() // BYTES_PER_WORKER))


def warn_of_too_many_threads(machine: params.Machine) -> None:
    """The threads were chosen where the project was created, which may not be where it runs."""
    if machine.task_runner == "local" and machine.threads > (available := cores()):
        notice(
            f"warning: {setting_name('threads')} is {machine.threads}, but this run may use only "
            f"{with_unit(available, 'core')}, which makes training slow: lower it, or ask for more cores, "
            "with Slurm by --cpus-per-task"
        )


def use_gpus(*, replace_single_gpu: bool = False, wanted: int | None = None) -> None:
    """Lets a project that computes on the CPU use all GPUs, with at least one worker for each.

    A clone also gets the workers of a new project.

    `replace_single_gpu`: also a project that has used one GPU so far.
    `wanted`: the value of --gpus. If this machine has fewer, a notice names the settings for the one that has them.
    """

    def change(content: CommentedMap) -> None:
        old = edit_params.parsed(content).machine
        if _may_choose_gpus(old, replace_single_gpu):
            is_default = old.workers == params.Machine().workers  # nobody has chosen it for this machine
            num_workers = max(old.workers, gpus, workers() if is_default else 0)
            for name, value in {"device": "cuda", "devices": gpus, "workers": num_workers}.items():
                if not is_overridden(name):
                    edit_params.put(content, ["machine", name], value)

    present = count_gpus()
    gpus = min(present, wanted or present)
    before = load(paths.PARAMS).machine
    if gpus and not is_overridden("device"):  # other machines share params.yaml
        with edit_params.editing() as content:
            change(content)
    now = load(paths.PARAMS).machine
    if now != before:
        notice(f"All datasets of this project now use {with_unit(now.devices, 'GPU')}: see machine in {paths.PARAMS}.")
    if wanted and (now.device, now.devices) != ("cuda", wanted):
        device, devices = setting_name("device"), setting_name("devices")
        notice(f"To train on {with_unit(wanted, 'GPU')}, set {device} to cuda and {devices} to {wanted}.")


def training_gpus(*, replace_single_gpu: bool = False) -> int:
    """Returns the number of GPUs that a new dataset will train on, after `use_gpus` with the same argument."""
    present, chosen = count_gpus(), load(paths.PARAMS).machine
    is_fixed = is_overridden("devices") or not _may_choose_gpus(chosen, replace_single_gpu)
    return chosen.devices if present and is_fixed else present


def _may_choose_gpus(machine: params.Machine, replace_single_gpu: bool) -> bool:
    return machine.device == "cpu" or (replace_single_gpu and machine.devices == 1)


def half_precision() -> str:
    """Returns the 16-bit `train.precision` of a new dataset. Only bfloat16 also runs on a CPU."""
    stays_on_cpu = is_overridden("device") and load(paths.PARAMS).machine.device == "cpu"
    return gpu_checks.half_precision() if count_gpus() and not stays_on_cpu else "bfloat16"


def use_half_precision(entry: dict[str, Any], example: params.Entry, precision: str) -> None:
    """Changes `entry`, a copy of `example`. DeepLabV3 has no float16, so it stays in float32 before Ampere."""
    entry["train"]["precision"] = precision
    if precision == "bfloat16" and example.segmentation_model.architecture in DEEPLABV3:
        entry["segmentation_model"]["precision"] = precision


def round_up_batches(train: dict[str, Any], gpus: int) -> None:
    """Makes the batch size of every phase a multiple of `gpus`.

    A recipe is a budget of time, so its steps stay. The catalog's entries count epochs: see `fit_training`.
    """
    for phase in filter(None, [*train["earlier_phases"], train, train.get("refiner")]):
        phase["batch_size"] = ceil(phase.get("batch_size", 1) / gpus) * gpus


def fit_training(entry: dict[str, Any], example: params.Entry, gpus: int) -> None:
    """Changes `entry`, a copy of `example`: larger batches, and fewer steps for as many windows."""
    before = example.train.batch_size
    if before % gpus == 0:
        return
    batch_size = ceil(before / gpus) * gpus
    step_share = entry["train"].get("step_share", 1.0)
    entry["train"].update(batch_size=batch_size, step_share=step_share * before / batch_size)
    if example.train.refiner:
        entry["train"]["refiner"]["batch_size"] = batch_size
        log.say(f"For {gpus} GPUs, batches have {batch_size} windows, and there are fewer steps.")
        return
    settings = "train.batch_size"
    if example.train_image_generator.enabled:
        entry["train_image_generator"]["batch_size"] = batch_size
        settings += " and train_image_generator.batch_size"
    log.say(
        f"For {gpus} GPUs, batches have {batch_size} windows, and there are fewer steps. This is not NVIDIA's recipe: "
        f"for that, set {settings} to {before}, and train.step_share to {step_share:g}."
    )


def count_gpus() -> int:
    """Returns 0 if torch cannot compute on them."""
    import torch  # takes seconds

    try:
        gpu_checks.require_gpus(1)
    except InputError as problem:
        listed = nvidia_driver.first_gpu()
        if listed and nvidia_driver.why_torch_does_not_match(listed):
            nvidia_driver.suggest_unused_gpu("cpu")
        elif listed or torch.cuda.is_available():
            notice(f"The GPU is not chosen, because {problem}")
        return 0
    return torch.cuda.device_count()
