"""Moves of a zone from one ZoneClass to another. See ADR 0023.

Only `controller` does I/O. The other modules are its rules.

Read `phases.py` first, for the states of a move, and then `controller.py`.
"""
