"""What only `dns-api plan` needs: a simulated apply of manifests, and the report on its predicted effects.

Read `report_builder.py` first. It applies the manifests to a copy of the cluster with `simulated_apply.py`, and asks
the predictor in `dns_api/operations/change/predict/` what follows.
"""
