"""The DNS data model: names, record types, zone snapshots and zone files. It imports only `lib.base`.

Read `name.py` first, for the three forms of a name. `records/` has the record types, `zonefile/` parses and writes zone
files, and `snapshot.py` is the form in which a zone travels to the name servers.
"""
