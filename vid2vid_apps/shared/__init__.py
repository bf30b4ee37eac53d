"""Computer vision that only the applications use: SAM 2, mask tracking, camera motion and inpainting."""
