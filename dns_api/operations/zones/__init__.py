"""Creating, configuring, rolling back and deleting zones.

Read `lifecycle.py` first, for `zone create` and `zone delete`. Most other modules build the proposal of one command,
such as `history.py` for a rollback and `settings.py` for `zone set`.
"""
