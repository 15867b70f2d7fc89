"""ZoneClass reconciliation for the external provider."""
