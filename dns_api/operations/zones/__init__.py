"""Creating, configuring and deleting zones.

Read `lifecycle.py` first, for `zone create` and `zone delete`. Most other modules build the proposal of one command,
such as `eviction.py` for `zone evict` and `settings.py` for `zone set`.
"""
