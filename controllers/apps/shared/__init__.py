"""Code that several controllers in `controllers/apps/` share.

Read `context.py` first, for what the manager passes to them. `backlog.py` and `deletion_delay.py` let a hostname pass
from one source to another without losing its records.
"""
