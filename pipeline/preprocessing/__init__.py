"""Step 2: clips -> labels, instances, optical flow, poses and edges."""
