"""Controllers that write RecordSets on behalf of something else, for any provider.

`source/` and `endpoint/` publish the hostnames of Services, Ingresses and routes. `include/` and `reverse/` derive
records from other Zones, and `update/` accepts dynamic updates. Read `registry.py` first: it lists the sources.
"""
