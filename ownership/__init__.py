"""Record ownership for shared zones, stored in TXT records in the dnsweaver format.

Each owner publishes a snapshot: a manifest that lists compressed pages of entries, with one entry per owned
record. The legacy format uses a separate TXT record, called a marker, for each entry. See
docs/reference/ownership.md.

Read `entry.py` first, and then `policy.py`, which decides what one owner may change. `state.py` reads the snapshots of
a zone, and `publish.py` writes one.
"""
