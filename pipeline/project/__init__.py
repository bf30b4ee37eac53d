"""Creates a user's project, and implements `vid2vid new` and `check`. Begin with add_dataset.py."""
