"""The stages `dataset` and `quality`, which check and list the clips, and the readers of a finished dataset."""
