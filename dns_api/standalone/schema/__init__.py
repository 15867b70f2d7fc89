"""CRD structural schemas: pruning, defaulting and validation, with kube-apiserver's error messages.

Read `structural.py` first, which is the entry point. `schema_validation.py` checks a CRD's schema, while
`object_validation.py` checks an object against that schema.
"""
