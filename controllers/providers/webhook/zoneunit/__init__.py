"""The webhook provider's ZoneUnit controller."""
