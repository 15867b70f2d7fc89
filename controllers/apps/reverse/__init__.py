"""Automatic PTR records, which a reverse Zone derives from the address records of forward Zones.

Read `plan.py` first: it chooses the PTR records from the addresses in `index.py`. `controller.py` writes them.
"""
