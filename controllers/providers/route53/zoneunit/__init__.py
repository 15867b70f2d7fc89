"""ZoneUnit reconciliation for the Route 53 provider."""
