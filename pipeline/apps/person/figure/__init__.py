"""A person who is cut out of their footage, and the background to which they are put back."""

OUTLINE = "pipeline.apps.person.figure.outline"
"""It is imported by its name, like a back-end.
So PyTorch and the device only count in the keys of data sets that use it."""
