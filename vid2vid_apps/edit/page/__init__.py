"""The page of `vid2vid edit`, whose only state is the files: changes.py writes them, and preview.py draws them."""
