"""Computer vision that several stages use. It works on arrays, and knows no stage or project.

boxes.py     rectangles in a picture
masks.py     grows and shrinks masks, and mixes two pictures by them
warping.py   optical flow, and sampling pictures along it
alignment.py whether two videos show the same view at the same time

tracking.py        follows detected faces or people from frame to frame
frame_gaps.py      fills and smooths points that some frames lack
face_tracking.py   boxes around faces; face_mesh.py finds their landmarks
body_tracking.py   keypoints of bodies, hands and faces
"""
