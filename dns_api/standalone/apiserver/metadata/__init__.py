"""Normalization and validation of meta/v1 ObjectMeta."""
