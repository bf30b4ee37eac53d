"""The web pages of `vid2vid play` and `vid2vid label`. They share local_page.py, and the scripts for drawing in static/."""
