"""The provider-independent controllers and the admission webhook.

Zones and RecordSets ("claims") are composed into ZoneUnits, and provider results are copied back to their status.
This package never calls or imports a DNS provider.
"""
