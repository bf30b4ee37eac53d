"""SAM 2.1 tiny (Ravi et al. 2024, arXiv:2408.00714) for inference, with one file for each box of its figure 3."""
