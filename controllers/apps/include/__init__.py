"""Copies of the records that one Zone includes from another.

Read `plan.py` first: it decides which copies a Zone needs. `controller.py` watches both Zones and writes the copies.
"""
