"""Incoming and outgoing zone transfers (AXFR, IXFR) and NOTIFY."""
