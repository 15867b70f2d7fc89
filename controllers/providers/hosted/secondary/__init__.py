"""Secondary zones, which the manager transfers from a primary and publishes as snapshots."""
