"""Footage with edited frames: how it is read, what the keys change, and the parts between them."""
