"""The audit, which warns about records that are valid but do not work. It writes Events and `status.audit`.

Read `findings.py` first: it applies the check in `lib/zonemodel/audit.py` to all zones. `controller.py` runs it in the
manager.
"""
