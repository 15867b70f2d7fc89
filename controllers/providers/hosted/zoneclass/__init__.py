"""ZoneClass reconciliation for the hosted provider."""
