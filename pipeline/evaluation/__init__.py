"""Step 4: compares generated videos with real ones, and reports the metrics. Begin with evaluate.py."""
