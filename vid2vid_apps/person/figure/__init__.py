"""Segments a person, and estimates their background and shadow. Begin with cut_out.py."""
