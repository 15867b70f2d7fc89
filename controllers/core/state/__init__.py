"""The data that the core controllers read: informers, the inputs of a zone, stored ZoneUnits and related Zones.

The rules in `grant.py` and `authority.py` are in this package because `ZoneInputs` includes their results.

Read `inputs.py` first, for all that one reconcile knows about a zone.
"""
