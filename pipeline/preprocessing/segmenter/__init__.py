"""DeepLabV3 and the lighter segmentation models, with their training and metrics. Begin with network.py."""
