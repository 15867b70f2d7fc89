"""Provider that reconciles ZoneUnits into Route 53 public hosted zones and record sets.

It modifies only record sets that it created or adopted.
"""
