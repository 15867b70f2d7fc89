"""The DNS data model: names, record types, zone snapshots and master files. It imports no other dns-api package."""
