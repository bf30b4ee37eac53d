"""Tests a backend against a known answer, on the user's own frames. That finds faults which keep the right shapes.

A module with the name of a stage has a function `check_clip` with that stage's arguments. It returns a `Verdict`
for each figure. References run on the CPU, and on a few frames only.
"""
