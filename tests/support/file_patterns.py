"""Footage and maps for the file patterns of `vid2vid new`."""

from pathlib import Path

import numpy as np

from pipeline.engine import extra_maps
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import find_sequences
from tests.support.raw_videos import write
from tests.support.video_frames import pan

OPTIONS = "--for diffusion --size 48x24 --clip-frames 5"
METRES = np.tile(np.linspace(8, 2, 48, dtype=np.float32)[:, None], (5, 1, 96))


def videos(*names):
    for seed, name in enumerate(names):
        write(name, pan(5, seed=seed))


def paired(entry):
    """Returns the first file of each sequence, and the first of each of its maps."""
    files = raw_files.names(Path("raw"))
    given = extra_maps.find_given_maps(entry, files)
    return {
        sequence.files[0]: {name: one.files[0] for (name, owner), one in given.items() if owner == sequence.name}
        for sequence in find_sequences(entry.source, files)
    }
