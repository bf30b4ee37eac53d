"""What is built on the pipeline.

No application imports another, and the pipeline imports none: see pipeline/applications.py.
"""
