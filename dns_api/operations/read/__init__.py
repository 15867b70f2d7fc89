"""Reading an installation: its zones, records, settings and name servers.

Read `store.py` first: it finds a Zone and its records. `reader.py` makes the requests, also for a user who can read
only some namespaces, and `objects.py` gives the results their types. Most other modules answer one question about what
was read.
"""
