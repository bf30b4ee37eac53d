"""How an edit is read and carried. This library works on arrays, and knows no stage, project or report.

How a key, a frame that somebody has edited, reaches another frame:

1. key_files.py reads the file and finds its frame. alignment.py moves it onto that frame, if it is shifted or stretched.
2. keys.py separates the edit from what saving has done to the picture. The result is a `Key`: the frame before and after the edit.
3. edit.py takes the keys of a shot apart into a grade, paint and the rest. splitting.py splits one key without using other frames.
4. layers.py draws layers over the footage. Each follows a shot, and can then draw any of its frames. tracks.py stores what it finds.

The layers:

look.py    the rest. It divides the shot at its keys (parts.py), and asks a trained network for the change of each frame (look_network.py).
           motion.py follows the keys by optical flow, and blending.py adds what the network has missed in them.
grade.py   a table of colours.
paint.py   each painted place is followed (paint_tracks.py) as a piece of surface (surface.py) by a mesh (mesh.py),
           and drawn on it (decal.py). Places come from keys, or from transparent layers over them (strokes.py).
things/    what is marked by masks. It is followed by its outline, and removed, coloured, blurred or cut out.

recognition.py finds the frames of keys in another copy of the footage. training_need.py says where the network should be trained most.
"""
