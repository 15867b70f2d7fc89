"""The RFC 2136 provider, which reads zones by transfer and changes them with signed dynamic updates."""
