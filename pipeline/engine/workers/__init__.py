"""Computes the jobs of a stage, in the order of these files.

dispatch.py         sends them to pool.py (this machine) or cluster.py (Dask), and shows their progress
worker_process.py   a process that computes one job after the other, and is watched
worker.py           calls the function of the stage, and stores its result
multi_gpu.py        wraps a training in torchrun
subjobs.py          splits a job into one for each clip, or for each part of a long video
"""
