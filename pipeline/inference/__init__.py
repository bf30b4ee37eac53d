"""A trained model: its files, how it finds maps in a video, and how it turns them into frames. Begin with model.py."""
