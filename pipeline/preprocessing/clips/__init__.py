"""The stage `clips`, which detects shots and cuts raw footage into clips of one resolution. Begin with clips.py."""
