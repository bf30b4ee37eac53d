"""Reads the ground truth that comes with raw data: label images, instance images and keypoints."""
