"""OpenAPI documents for kubectl and Helm.

Read `v3.py` first. `swagger.py` serves the older protobuf form, and `builtin/` has the schemas of the kinds that have
no CRD.
"""
