"""Finds out what a run would compute, and why: `vid2vid run --dry`. It changes no result.

steps.py          plans each stage, and compares the plan with its output
causes.py         says what has changed since the output was made
placeholders.py   stands in for clips that have not been cut yet
table.py          formats the lines that are printed
"""

from pipeline.engine.dry_run.steps import DryRun, StageForecast

__all__ = ["DryRun", "StageForecast"]
