"""The stages from raw video to an evaluated model, and the engine and commands around them.

Stages exchange files, and run without Prefect and DVC.
"""
