"""`vid2vid run --sync`: pulls before a run, and pushes its results afterwards. Begin with synced_run.py."""
