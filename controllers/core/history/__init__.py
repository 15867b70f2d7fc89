"""The controller that records the change history of each zone.

Read `controller.py` first. It watches ZoneUnits and RecordSets, and adds their changes to ZoneHistories. `observer.py`
finds the author of a change, and `pending.py` sorts changes into actions. Undo and rollback are in
`dns_api/operations/history/`.
"""
