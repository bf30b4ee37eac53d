"""Speed and accuracy. README.md lists the commands."""
