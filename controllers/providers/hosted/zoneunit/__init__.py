"""ZoneUnit reconciliation for the hosted provider."""
