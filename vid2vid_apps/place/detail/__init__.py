"""Upscales generated frames with real pixels from the training frames. Begin with film.py."""
