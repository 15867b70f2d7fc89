"""Copies of the records that one Zone includes from another, and the stand-ins that repeat a wildcard.

Read `plan.py` first: it decides which copies a Zone needs. `controller.py` watches both Zones and writes the copies.
`wildcard.py` plans the stand-ins of any Zone, and `lost_names.py` warns about the records that get none.
"""
