"""Normalization and validation of meta/v1 ObjectMeta.

Read `object_meta.py` first: it checks the field types that `validation.py` then relies on. The syntax of names and
labels is in `lib/kube/names.py`.
"""
