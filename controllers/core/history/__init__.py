"""The controller that records the change history of each zone."""
