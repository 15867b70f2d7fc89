"""A zone's history, as the actions that people took, and the two ways back: undoing one action, and a rollback.

Read `reading.py` first, which reads the stored revisions. `entries.py` groups them into actions, and `installation.py`
joins those of all zones. `rollback.py` and `undo.py` choose what to take back, once `settling.py` has waited for it.
`targets.py` finds the earlier state of each RecordSet, `reversal.py` keeps later edits in it, and `planner.py` finds the
writes. `release.py` takes back an adoption.
"""
