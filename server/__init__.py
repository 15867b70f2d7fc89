"""Authoritative DNS server for UDP, TCP and TLS.

Its only use of the Kubernetes API is to watch HostedZone objects and update their status.
"""
