"""Provider that reconciles ZoneUnits into Route 53 public hosted zones and record sets.

It modifies only record sets that it created or adopted.

Read `backend.py` first: it has the requests that the lifecycle in `controllers/providers/shared/lifecycle/` makes.
`records.py` matches a RecordSet with Route 53's record sets, and `contract.py` has the options that users can set.
"""
