"""Compares vid2vid with other methods, as the paper does -> reports/<data set>.tables/.

It runs only when asked: `make tables DATASET=NAME`.
"""
