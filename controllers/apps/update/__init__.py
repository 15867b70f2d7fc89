"""The update gateway, which turns dynamic updates (RFC 2136) into RecordSets.

Read `gateway.py` first: it authenticates a request and queues the update. `controller.py` evaluates the update with
`plan.py`, and applies it with `writer.py`. Requests in dyndns2 and the PowerDNS API are translated into such updates.
"""
