"""Finds out what a run would compute, and why. It changes no result."""

from pipeline.engine.dry_run.steps import DryRun, Step

__all__ = ["DryRun", "Step"]
