"""`python -m pipeline`, which is the same as the command `vid2vid`. The commands are in cli/."""

from pipeline.cli.main import main

__all__ = ["main"]

if __name__ == "__main__":
    main()
