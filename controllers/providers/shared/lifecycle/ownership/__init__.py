"""Ownership tracking: checks plans against the zone's ownership records, and keeps those records up to date.

The status proves what this cluster owns, and the snapshot follows it. Only a record that the status does not list, or
that another owner shares, waits for its entries. See ADR 0026. The rules between owners are in `ownership/policy.py`.

| Module | Concern |
|---|---|
| `tracker` | The steps of one sync. |
| `context` | Describes items and listed records as ownership members. |
| `review` | Blocks the plans that would harm another owner. |
| `entries` | Computes the entries that follow from the plans. |
| `orphans` | Finds the records that only the snapshot still knows. |
| `snapshot` | Reads and writes the ownership records, and says when that does not work. |
"""
