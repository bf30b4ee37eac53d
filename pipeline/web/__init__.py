"""The web pages of `vid2vid edit`, `play` and `label`.

They share local_page.py, guard.py, and the scripts for drawing in static/.
"""
