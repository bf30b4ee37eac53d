"""Speed and accuracy of the applications. benchmarks/README.md lists the commands."""
