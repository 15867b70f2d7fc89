"""What the core controllers read: informers, the inputs of a zone, its stored parts and its related Zones.

The grant and authority rules are here because the inputs include their results.
"""
