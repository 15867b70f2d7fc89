"""The validating admission webhook.

Validators work on raw manifests, so that one response lists all errors. Cross-namespace access is checked by the
controllers and reported in conditions.
"""
