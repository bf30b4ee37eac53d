"""Code that only the projects of older releases need.

Compatibility code that needs a layer above weights/ stays in its own package, where a comment names the release.
"""
