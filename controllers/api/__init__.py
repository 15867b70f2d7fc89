"""API types, conditions and CRDs of the `dns.appthrust.io` group.

Read `record_set.py` and `zone.py` first, for what users declare, and then `zone_unit.py`, for what a provider receives.
The rules that both controllers and commands need are here too, such as `zone_tree.py` for how Zones relate.
"""
