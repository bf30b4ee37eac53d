"""`vid2vid export-dataset`: writes the frames and maps of a finished data set as ordinary files.

Begin with command.py. Each layout is a module with a function `write`, which returns the lines to print:
exact.py, diffusion.py and nvidia.py. docs/guide/export.md shows them.
"""

from pipeline.dataset.export.command import run

__all__ = ["run"]
