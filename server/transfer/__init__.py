"""Outgoing zone transfers (AXFR, IXFR) and NOTIFY.

Read `handler.py` first: it answers a transfer request if `policy.py` allows it. `journal.py` keeps the differences for
IXFR, and `notifier.py` tells secondaries about a new serial.
"""
