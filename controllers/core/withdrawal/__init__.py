"""Composition and status of RecordWithdrawals, which verify that a name no longer resolves to an address.

A withdrawal does not reserve a name or change any records.
"""
