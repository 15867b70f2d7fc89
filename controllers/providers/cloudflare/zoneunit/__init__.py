"""ZoneUnit reconciliation for the Cloudflare provider."""
