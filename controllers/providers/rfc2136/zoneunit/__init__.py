"""The RFC 2136 provider's ZoneUnit controller."""
