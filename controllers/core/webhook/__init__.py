"""The validating admission webhook.

Validators work on raw manifests, so that one response lists all errors. Cross-namespace access is checked by the
controllers and reported in conditions.

Read `handler.py` first: it selects the validator for a request. Most validators are in `claims.py`.
"""
