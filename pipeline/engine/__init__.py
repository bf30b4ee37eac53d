"""Runs stages: plans their jobs, computes those that are not cached, and publishes the results.

stages.py declares the DAG, and runner.py runs one stage.
"""
