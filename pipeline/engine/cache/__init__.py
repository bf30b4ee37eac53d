"""Cache keys, which decide what is recomputed, and the output folders of cached results. Begin with keys.py."""
