"""Secondary zones, which the manager transfers from a primary and publishes as snapshots.

Read `zones.py` first, for what such a zone publishes. `refresher.py` decides when to transfer it, and `primary.py` does
the transfer.
"""
