"""API types, controllers and the manager that runs them.

`core`, `providers` and `apps` build on `api`, `runtime` and `probe`, and `manager` wires them together. Nothing
here imports the name server; the HostedZone resource is the only interface to it.

Read `manager.py` first, for what every replica runs and what only the leader runs.
"""
