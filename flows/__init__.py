"""Everything that uses DVC, Prefect or git: `vid2vid run`, the deployments and the server. Begin with driver.py."""
