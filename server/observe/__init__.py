"""Counters, the query log and dnstap.

Observers never delay a query. When they fall behind, they drop entries and count them.
"""
