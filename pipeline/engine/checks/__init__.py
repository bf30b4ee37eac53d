"""Checks of the footage, settings and machine, which report a problem before hours of work are spent."""
