"""Things: somebody marks one in a frame, and it is removed, cut out, blurred or coloured in all frames of its shot."""
