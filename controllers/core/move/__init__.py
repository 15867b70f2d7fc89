"""Moves of a zone from one ZoneClass to another. See ADR 0023."""
