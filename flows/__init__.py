"""Runs the stages with DVC and Prefect: `vid2vid run`, the deployments and the server. Begin with driver.py."""
