"""SAM 2.1 tiny (Ravi et al. 2024, arXiv:2408.00714) for inference, with one file for each box of its figure 3.

It matches Sam2VideoModel of transformers, but accepts any image size, and is faster on a CPU and to import. Layers have
the checkpoint's names. Feature maps have their channels last, and no batch axis.
"""
