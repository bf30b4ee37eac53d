"""Reads frames from Cityscapes, a folder of videos and other sources.

Each `source.kind` has a module of its name, with these functions:

find_sequences(source, files) -> list[SourceSequence]   finds the sequences from the names of the files
open_sequence(sequence, root) -> Footage                reads the frames of a sequence one by one

It names the weights that it needs in `WEIGHTS`, as a backend does. That of a published dataset may also have
`incomplete` and `count_published`: see dispatch.py.
"""

from pipeline.io.video.files import VIDEOS
from pipeline.preprocessing.clips.sources.dispatch import find_sequences, module_name, open_sequence
from pipeline.preprocessing.clips.sources.sequence_names import sequence_name, short_name
from pipeline.preprocessing.clips.sources.sequence_parameters import SequenceParameters
from pipeline.preprocessing.clips.sources.source_footage import Bars, Footage, SourceFrame, first_frames, format_rate
from pipeline.preprocessing.clips.sources.source_sequence import SourceSequence

__all__ = [
    "VIDEOS",
    "Bars",
    "Footage",
    "SequenceParameters",
    "SourceFrame",
    "SourceSequence",
    "find_sequences",
    "first_frames",
    "format_rate",
    "module_name",
    "open_sequence",
    "sequence_name",
    "short_name",
]
