"""Reads and writes files: videos, images, annotations, palettes, arrays, tables, and the store of results."""
