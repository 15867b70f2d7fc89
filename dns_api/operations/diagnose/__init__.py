"""Finding out why a name does not work: doctor, trace, verify and the audit.

`observer.py` sends the queries, and the pure functions in `rules/` turn what it saw into findings. Read
`observation.py` first, for the values that pass between the two.
"""
