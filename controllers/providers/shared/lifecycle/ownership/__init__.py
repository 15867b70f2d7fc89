"""Ownership tracking: check plans against the zone's ownership entries, and keep the entries up to date.

A running cluster knows its records from the ZoneUnit's status. The ownership snapshot is a copy of that knowledge in
TXT records, for other owners and for a rebuilt cluster. Suppose that `shop` creates `www`. The ownership entry is
written first, and then the record. If `shop` later edits `www`, the record changes at once, and the entry follows about
30 seconds later. Only if another owner shares `www` does the edit wait for its entry.

Read `tracker.py` first.

See ADR 0026. The rules between owners are in the top-level package, in `ownership/policy.py`.

| Module | What the module does |
|---|---|
| `tracker` | Runs the steps of ownership tracking during one sync. |
| `context` | Converts items and listed records to the values that ownership entries list. |
| `review` | Blocks the plans that would harm another owner. |
| `entries` | Computes the ownership entries that follow from the plans. |
| `orphans` | Finds the records that the snapshot lists, but that no item declares. |
| `snapshot` | Reads and writes the snapshot, and reports why that fails. |
"""
