"""ZoneClass reconciliation for the Cloudflare provider."""
