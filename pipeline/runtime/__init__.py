"""Sets up the process in which a stage runs. These files import torch only when it is needed: that takes seconds.

torchrun.py       starts the processes that train together
subprocesses.py   starts and ends child processes
stop_signals.py   lets a training save its state before a signal ends it
determinism.py    makes torch compute reproducibly
gpu_checks.py     checks that the GPUs can be used
allocator.py      tunes malloc and the garbage collector
"""
