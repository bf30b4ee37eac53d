"""Checks of footage, settings and machine, so that a fault shows before hours of work.

preflight.py           missing files, weights and libraries
initial_weights.py     whether the weights of a fine-tuning fit
parallel_training.py   how many GPUs the settings can use
sequence_checks.py     names and splits of the sequences
duplicates.py          copies of the same footage
split_leaks.py         test footage that is also trained on
file_roles.py          what each raw file is used for
raw_changes.py         raw files that change during a run
disk_space.py          whether the results will fit on the disk
"""
