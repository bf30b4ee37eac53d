"""The page of `vid2vid play`, on which people try a trained model. An export has the same page as static files."""
