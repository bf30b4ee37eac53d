"""Shell commands and tiny settings for projects with several clones."""

import subprocess
from pathlib import Path

from flows import environment

TINY = {
    "clips": {"width": 64, "height": 32, "frames": 10},
    "segmentation_model": {"architecture": None},
    "optical_flow": {"strides": [1]},
    "train": {"earlier_phases": [], "video_discriminator": {"strides": [1]}, "steps": 2, "generator": {"width": 4}},
    "evaluate": {"pairs": 1},
}


def sh(folder: Path, *commands: str) -> str:
    variables = environment.variables(**{environment.API_URL: ""}, GIT_CONFIG_GLOBAL="/dev/null")
    done = subprocess.run(" && ".join(commands), shell=True, cwd=folder, env=variables, text=True, capture_output=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr
