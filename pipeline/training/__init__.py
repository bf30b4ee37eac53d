"""Step 2: trains the networks on a dataset. Read train.py, then loop.py, trainer.py and losses.py."""
