"""Read-only probing of authoritative name servers.

A round discovers a zone's name servers and sends every query to each of them. No answer is reused across rounds.

Read `round.py` first. `delegation.py` finds the servers, `client.py` sends the queries, and `prober.py` schedules the
rounds.
"""
