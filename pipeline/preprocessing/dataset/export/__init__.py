"""The layouts of `vid2vid export-dataset`: exact.py, diffusion.py and nvidia.py.

Each has a function `write`, which returns the lines to print.
"""
