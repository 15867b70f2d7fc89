"""Read-only provider that queries externally managed zones and reports how they differ from the desired records.

Read `zoneunit/controller.py` first. It schedules the probes, and `comparison.py` turns their answers into conditions.
"""
