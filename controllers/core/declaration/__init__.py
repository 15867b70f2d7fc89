"""Acceptance rules for Zones and RecordSets."""
