"""Converts the maps that users give, and says how each kind of map is encoded. preprocessing/ extracts maps."""
