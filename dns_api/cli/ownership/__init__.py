"""Commands that inspect and manage record ownership.

Read `command.py` first. These commands open a zone directly, and apply the top-level package `ownership` to it.
"""
