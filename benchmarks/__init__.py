"""Speed and accuracy. README.md lists the commands."""

import pipeline  # noqa: F401  # it keeps the old names of moved benchmarks working
