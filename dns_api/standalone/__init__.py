"""Standalone mode: an embedded Kubernetes API server and the `dns-api up` runtime."""
