"""Kubernetes API helpers shared by the client commands."""
