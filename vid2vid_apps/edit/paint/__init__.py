"""Paint: a local edit, such as a word or a logo, that is tracked on its surface. Begin with layer.py."""
