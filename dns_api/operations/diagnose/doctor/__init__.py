"""Read-only health checks for an installation and its zones.

Read `checks.py` first: it lists the checks. Each of the other modules has the checks for one subject, except for
`report.py`, which formats their findings.
"""
