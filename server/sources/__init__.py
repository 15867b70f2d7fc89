"""Zone sources: master files and HostedZone objects.

A source loads zones into the catalog, and replaces them when they change. Read `files.py` first; `hosted/` does the
same for the zones that the manager publishes.
"""
