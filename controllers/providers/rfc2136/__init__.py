"""The RFC 2136 provider, which reads zones by transfer and changes them with signed dynamic updates.

Read `backend.py` first: it connects the lifecycle in `controllers/providers/shared/lifecycle/` to a primary server.
`codec.py` builds the messages, and `client.py` sends them.
"""
