"""The webhook provider's ZoneClass controller."""
