"""The update gateway, which turns dynamic updates (RFC 2136) into RecordSets."""
