"""Provider that reconciles ZoneUnits into Cloudflare zones and DNS records.

Records are updated and deleted by ID, never by name.
"""
