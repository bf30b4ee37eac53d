"""Pins the settings of the `--quick` figures in docs/results.md, on stand-ins for their footage."""

from pathlib import Path

import cv2
import numpy as np
import pytest

from pipeline.runtime.hashing import key_of
from tests.support.new_project import empty_project  # noqa: F401
from tests.support.pairs import colour, new, save

pytestmark = pytest.mark.slow
RESULTS = Path(__file__).parents[3] / "docs/results.md"
SMALL, LARGE = (208, 120), (848, 480)
NOT_TRAINING = dict.fromkeys(("source", "synthesize", "evaluate", "tables", "quality_page"), True)


def scene(size):
    """Has a small area of a saturated colour, as most footage does."""
    frames = np.array([cv2.resize(rgb, size) for rgb in colour(0)])
    frames[:, : size[1] // 8, : size[0] // 8] = 230, 20, 20
    return frames


def grey(frames):
    return np.array([cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY) for rgb in frames])


def write_video(frames):
    save("a.mp4", frames)


def pairs(degrade):
    def write_pairs(frames):
        save("A/a.mp4", degrade(frames))
        save("B/a.mp4", frames)

    return write_pairs


PAIRS = "--task pairs --input A --target B"
README = "The figures of the README"
FIGURES = {
    ("Custom generators", "the default"): (write_video, LARGE, "--task edges --resolution low", "48c791b5"),
    ("Reference frames", "edges, 480p"): (write_video, LARGE, "--task edges --resolution 480p --reference", "72b84a87"),
    ("Reference frames", "poses"): (write_video, LARGE, "--task person --reference", "46269529"),
    ("Reference frames", "faces"): (write_video, LARGE, "--task face --reference", "8f776b53"),
    (README, "denoising"): (pairs(np.copy), LARGE, PAIRS, "f01596ac"),
    (README, "upscaling"): (pairs(lambda frames: frames[:, 2::4, 2::4]), LARGE, PAIRS, "1e17392f"),
    (README, "edges to video"): (write_video, LARGE, "--task edges", "02eefd67"),
    ("Fine-tuning", "untouched"): (write_video, (128, 72), "--task edges --resolution low", "7a63a79a"),
}


@pytest.mark.parametrize(("section", "row"), FIGURES)
def test_new_writes_the_settings_of_a_figure(section, row, monkeypatch):
    monkeypatch.setattr("pipeline.project.add_dataset.print_next_steps", lambda *_, **__: None)
    monkeypatch.setattr("pipeline.project.pair_checks.alignment_warnings", lambda _: [])
    monkeypatch.setattr("pipeline.project.resolution.face_crop_size", lambda *_: (480, 480))
    assert row in RESULTS.read_text().partition(f"# {section}\n")[2].partition("\n## ")[0]
    write_footage, size, options, pinned = FIGURES[section, row]
    write_footage(scene(size))
    settings = new(f"{options} --quick").model_dump(mode="json", exclude_defaults=True, exclude=NOT_TRAINING)
    assert settings["train"].pop("quick")  # it changes no step
    key = key_of(settings)[:8]
    assert key == pinned, (
        f"if the training differs, measure `{row}` under '{section}' again; then pin {key}: {settings}"
    )


@pytest.mark.parametrize("inputs", [grey, np.copy])
def test_a_model_that_must_remove_a_caption_learns_whole_frames(inputs, capsys):
    frames = scene(SMALL)
    captioned = inputs(frames)
    for image in captioned:
        cv2.putText(image, "Live", (120, 105), cv2.FONT_HERSHEY_SIMPLEX, 0.8, (255, 255, 255), 4)
    pairs(lambda _: captioned)(frames)
    assert not new(f"{PAIRS} --resolution low --quick").train.generator.residual
    assert "as a caption does" in capsys.readouterr().err
