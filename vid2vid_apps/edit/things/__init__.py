"""Objects that are marked in one frame, and removed, cut out, blurred or coloured in all. Begin with thing.py."""
