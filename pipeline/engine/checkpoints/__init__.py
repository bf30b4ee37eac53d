"""Stored models: finds them by name or step, records what made them, and tells where training resumes."""
