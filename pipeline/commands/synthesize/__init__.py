"""`vid2vid synthesize`: runs inference on a video, a folder of videos or map files. Begin with command.py."""
