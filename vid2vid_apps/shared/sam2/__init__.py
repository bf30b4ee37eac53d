"""SAM 2.1 tiny (Ravi et al. 2024, arXiv:2408.00714) for inference."""
