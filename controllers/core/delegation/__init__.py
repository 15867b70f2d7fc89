"""The NS, glue and DS records of a Zone in its parent Zones. See docs/guides/delegation.md.

Read `plan.py` first: it decides which records the parents get. `controller.py` writes them as RecordSets.
"""
