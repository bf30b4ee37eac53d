"""Step 1: cuts raw footage into clips of one size. Begin with clips.py.

sources/            reads each kind of footage
shots.py            finds the shots: with transitions.py, and trimming.py and black_bars.py for fades and bars
scene_cuts.py       finds only hard cuts: for edits, for videos that drive a model, and without `source.reading: 2`
telecine.py         warns of 3:2 pulldown
parts.py            divides a long video among the workers
fit.py              crops and scales frames; clip_files.py writes them
splits.py           decides what is for testing, with published_splits/
given_maps/         maps that users bring with their footage
raw_files.py        lists and hashes the raw files
"""
