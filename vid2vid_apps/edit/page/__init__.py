"""The page of `vid2vid edit`. It has no state of its own: it changes files, and shows what the files say.

changes.py     what a click or a stroke does to the files. drawing.py has its pixels, and selection.py asks SAM 2.
files.py       reads keyframes, masks and settings, and writes them so that it can be undone.
preview.py     notices when files change, and draws the frames that are out of date. layers.py does that for one shot,
               with stand-ins for what is not computed yet (so_far.py).
jobs.py        runs the slow steps, such as tracking masks, and cancels those that are no longer needed.
footage.py     decodes frames, and finds the cuts.
runs.py        runs the pipeline, to train or to save.
server.py      answers the browser (static/), and state.py says what it shows.
"""
