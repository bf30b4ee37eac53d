"""`vid2vid run --sync`, and `sync=true` of the flows: pull before a run, and push its results afterwards.

synced_run.py   the order of the steps, and what happens after a kill or on a moved branch: begin here
git.py          the branch, and commits of the pipeline's own files
transfer.py     DVC's pull, push and update
unattended.py   subprocesses, retries, and errors without credentials
"""
