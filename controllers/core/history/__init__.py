"""The controller that records the change history of each zone.

`controller.py` watches ZoneUnits, and adds their changes to ZoneHistories. Rollbacks are in
`dns_api/operations/zones/history.py`.
"""
