"""`vid2vid run --dry`: determines what a run would compute, and why. Begin with steps.py."""

from pipeline.engine.dry_run.steps import DryRun, StageForecast

__all__ = ["DryRun", "StageForecast"]
