"""Pretrained networks that load their weights from weights.csv.

They are not in models/, because a custom backend that uses them may have its own package of that name.
"""
