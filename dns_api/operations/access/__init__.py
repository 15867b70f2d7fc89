"""Credentials for people, update clients and name servers."""
