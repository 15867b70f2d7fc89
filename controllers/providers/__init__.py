"""DNS provider implementations and their shared helpers.

Each provider has a package, and applies ZoneUnits to one kind of DNS service. Providers import `shared/`, but never
each other. Read `registration.py` first, for what a provider gives the manager.
"""
