"""Code that only the projects and programs of older releases need, including the table of old module names.

Compatibility code that needs a layer above weights/ stays in its own package, where a comment names the release.
"""
