"""Measurements of HyperKV as a Python program sees it."""
