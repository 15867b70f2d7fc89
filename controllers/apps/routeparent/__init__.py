"""Warnings on routes whose parents dns-api does not support."""
