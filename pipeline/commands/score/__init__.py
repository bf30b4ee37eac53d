"""`vid2vid score`: pairs generated videos with real ones, and computes their metrics. Begin with score_videos.py."""
