"""A zone's history, as the actions that people took, and the two ways back: undoing one action, and a rollback.

Read `reading.py` first, which reads the stored revisions. `entries.py` groups them into actions. `rollback.py` and
`undo.py` choose what to take back, `targets.py` finds the earlier state of each RecordSet, and `planner.py` the writes.
`release.py` takes back an adoption.
"""
