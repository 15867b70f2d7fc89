"""Moving a zone to another provider, class or server group.

A command only edits the Zone's `spec.moves` and reports progress. `controllers/core/move/` carries the move out. Read
`proposals.py` first.
"""
