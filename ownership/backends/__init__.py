"""Storage backends for ownership records. Cloud backends are in their providers' packages.

Read `protocol.py` first, for the interface. `zone_file.py` implements it without a network.
"""
