"""The rules for moving a zone from one ZoneClass to another. See ADR 0023.

This package does no I/O. `zoneunit.move` applies the rules as part of a zone's reconcile.
"""
