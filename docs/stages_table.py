"""`python -m docs.stages_table` writes reference/stages.md from the table in pipeline/engine/stages.py."""

from collections.abc import Iterable
from pathlib import Path

from pipeline import paths
from pipeline.engine.declaration import Stage
from pipeline.engine.stages import SCAN, STAGES

PAGE = Path(__file__).parent / "reference" / "stages.md"
INTRODUCTION = f"""\
<!-- Do not edit: `make docs-pages` writes this page from pipeline/engine/stages.py. -->

# Stages

These are the stages of the DAG, in topological order. `vid2vid run NAME --stage STAGE` runs one for
the dataset `NAME`, after the stages that it depends on. A dataset skips the stages that it does not
use, such as `pose` without a pose backend. [Files](files.md) describes the formats of the outputs.

In `dvc.yaml`, the stage `{SCAN}` comes first. It lists the raw files in `{paths.files_table("NAME")}`,
writes the hashes of weights and custom code for DVC, and adds pulled results to the store.
"""
PURPOSES = {
    "clips": "Cuts the source videos into clips of one resolution.",
    "segmentation_model": "Trains a semantic segmentation network, or prepares a pretrained one.",
    "segmentation": "Assigns a class to each pixel, by prediction or from the ground truth.",
    "segmentation_scores": "Compares the predicted labels of the test clips with the ground truth (IoU).",
    "optical_flow": "Estimates the optical flow from each frame to earlier frames, with its confidence.",
    "instances": "Segments objects and tracks them through each clip.",
    "pose": "Extracts the keypoints and body surfaces of people.",
    "edges": "Extracts edge maps, or face sketches with their landmarks.",
    "extra_maps": "Extracts or imports further conditioning maps, such as depth.",
    "captions": "Generates a caption from a few frames of each clip.",
    "quality": "Measures the quality of each clip's conditioning maps.",
    "quality_page": "Shows the clips beside their conditioning maps, the most doubtful first.",
    "dataset": "Checks that each clip's files fit together, and lists the clips and their classes. "
    "For a reference frame, it also stores the motion of their maps.",
    "train": "Trains the video generator.",
    "train_image_generator": "Trains the image generator, which generates the first frames of a video.",
    "synthesize": "Runs inference on the test clips.",
    "evaluate": "Computes the metrics of the generated videos and of simple baselines.",
    "report": "Shows the generated videos and their metrics on one page.",
    "methods": "Trains each method of the paper's tables, and runs inference on the test clips.",
    "tables": "Compares the metrics of all methods.",
}
JOBS = {
    "sequence": "video or folder of frames",
    "caption": "clip without a caption",
    "map": "clip and map",
    "method": "method and seed",
}
"""Explains the values of `Stage.per` that need it."""
SETTINGS_ANCHORS = {"extra_maps": "extra_mapsname", "source": "source-of-the-kind-videos"}


def page() -> str:
    return "\n".join([INTRODUCTION, *map(_section, STAGES.values())])


def _section(stage: Stage) -> str:
    inputs = [name for name in STAGES if name in stage.reads() and name not in stage.after]
    settings = [f"[`{name}`](all-settings.md#{SETTINGS_ANCHORS.get(name, name)})" for name in stage.section_names()]
    code = f"{stage.module.replace('.', '/')}.py"
    facts = {
        "Inputs": _links(inputs) or "the raw files",
        "Also waits for": _links(stage.after),
        "Outputs": _outputs(stage),
        "Settings": ", ".join(settings),
        "Runs": _execution(stage),
        "Code": f"[`{code}`](../../{code})",
    }
    lines = [f"- **{title}:** {text}" for title, text in facts.items() if text]
    return "\n".join([f"## `{stage.name}`", "", PURPOSES.get(stage.name, ""), "", *lines, ""])


def _links(stages: Iterable[str]) -> str:
    return ", ".join(f"[`{name}`](#{name})" for name in stages)


def _outputs(stage: Stage) -> str:
    folder = f"`{paths.stage('NAME', stage.name)}/`"
    files = [*stage.files, "metrics.json"] if stage.has_metrics else stage.files
    if not files:
        return folder
    names = ", ".join(f"`{file}`" for file in files)
    return f"{folder}, including {names}{' for each clip' if stage.clip_by_clip else ''}"


def _execution(stage: Stage) -> str:
    device = "`machine.device`" if stage.uses_device else "the CPU"
    facts = [f"once per {JOBS.get(stage.per, stage.per)}, on {device}"]
    if stage.has_checkpoints:
        facts.append("resumes from checkpoints")
    if stage.dvc_file != paths.DVC_YAML:
        facts.append(f"only on request, from `{stage.dvc_file}`")
    return "; ".join(facts)


if __name__ == "__main__":
    PAGE.write_text(page(), encoding="utf-8")
