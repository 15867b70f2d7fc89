"""Provider that reconciles ZoneUnits into Cloudflare zones and DNS records.

Records are updated and deleted by ID, never by name.

Read `backend.py` first: it has the requests that the lifecycle in `controllers/providers/shared/lifecycle/` makes.
`records.py` matches a RecordSet with Cloudflare's records, and `contract.py` has the options that users can set.
"""
