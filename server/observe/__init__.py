"""Counters, the query log and dnstap.

Observers never delay a query. When they fall behind, they drop entries and count them.

Read `query_log.py` first, for the interface of an observer. `dnstap.py` is the other observer.
"""
