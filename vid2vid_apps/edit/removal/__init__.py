"""Fills the hole of a removed object with the pixels of other frames. background.py has the steps in their order."""
