"""ZoneUnit reconciliation for the external provider."""
