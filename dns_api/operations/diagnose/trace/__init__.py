"""Following a name as a resolver does, to find out whether it works and, if not, why.

Read `run.py` first: it traces the name once for each view. `names.py` makes the observations, and `walk.py` and
`result.py` draw the conclusion.
"""
