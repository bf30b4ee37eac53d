"""Step 6: scores synthesized video against the real one. scoring.py calls the function of each score."""
