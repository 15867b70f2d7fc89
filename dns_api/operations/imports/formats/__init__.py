"""The readers of other programs' files. Each reader returns a SourceZone.

Read `sources.py` first: it recognizes the format of a file and calls its reader. `master_file.py` reads zone files and
their dialects with the parser in `lib/zonemodel/zonefile/`, which `recovery.py` makes continue after an invalid line.
A zone that is read from a DNS service's API is converted by its provider, in `controllers/providers/*/live_zone.py`.
"""
