"""Step 1: cuts raw footage into clips of one size. Begin with clips.py.

sources/            reads each kind of footage
scene_cuts.py       finds cuts; trimming.py finds bars and fades
fit.py              crops and scales frames; clip_files.py writes them
splits.py           decides what is for testing, with published_splits/
given_maps/         maps that users bring with their footage
raw_files.py        lists and hashes the raw files
"""
