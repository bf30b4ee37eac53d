"""The segmentation network, its training examples and its scores.

network.py           the network of any architecture: begin here
deeplabv3.py         the paper's network; gradient_training.py trains it
fine_model.py        fits one with fine outlines to labelled frames, in a minute
patch_model.py       fits one in seconds, to labelled frames or to those that scene_regions.py labels
pretrained_model.py  limits a finished one to the classes that occur
"""
