"""What every process needs: logging, progress bars, signals, torchrun, and hashes of files and code.

Modules here import torch only inside functions, because that takes seconds.
"""
