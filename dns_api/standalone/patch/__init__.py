"""JSON Patch (RFC 6902), JSON Merge Patch (RFC 7386) and Kubernetes strategic merge patch.

Inputs are never modified. Results share unchanged subtrees with them, so small patches are cheap.

The three modules are independent. Read `merge_patch.py` first, which is the simplest; `strategic.py` adds lists that
merge by key.
"""
