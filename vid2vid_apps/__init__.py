"""Four applications that are built on the pipeline, which loads them only through pipeline/applications.py."""
