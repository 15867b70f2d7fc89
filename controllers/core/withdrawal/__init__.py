"""Composition and status of RecordWithdrawals, which verify that a name no longer resolves to an address.

A withdrawal does not reserve a name or change any records.

Read `inventory.py` first, for how a withdrawal reaches the provider. `projection.py` brings the result back.
"""
