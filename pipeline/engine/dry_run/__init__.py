"""Finds out what a run would compute, and why. It changes no result."""

from pipeline.engine.dry_run.steps import DryRun, StageForecast

__all__ = ["DryRun", "StageForecast"]
