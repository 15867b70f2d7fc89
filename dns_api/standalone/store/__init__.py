"""The embedded API's object store: SQLite for durability, in-memory reads, and an event history for watches.

Read `store.py` first. It commits writes through `database.py`, and passes them to watchers through `history.py`.
"""
