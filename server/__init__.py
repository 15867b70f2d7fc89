"""Authoritative DNS server for UDP, TCP and TLS.

Its only use of the Kubernetes API is to watch HostedZone objects and update their status.

Read `app.py` first: it connects the parts. `sources/` loads zones into `zone/`, `listening/` receives queries, and
`answer/` replies. With the Rust extension in `native/`, which `plane/` wraps, ordinary queries never reach Python.
"""
