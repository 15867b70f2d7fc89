"""The webhook provider, which reaches any DNS service through the provider protocol of external-dns.

Read `backend.py` first: it connects the lifecycle in `controllers/providers/shared/lifecycle/` to an endpoint.
`zone.py` makes up for the protocol's lack of complete listings and conditional writes.
"""
