"""The RFC 2136 provider's ZoneClass controller."""
