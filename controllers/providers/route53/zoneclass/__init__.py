"""ZoneClass reconciliation for the Route 53 provider."""
