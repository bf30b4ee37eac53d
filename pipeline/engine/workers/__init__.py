"""Computes the jobs of a stage in local processes, on a Dask cluster or under torchrun. Begin with dispatch.py."""
