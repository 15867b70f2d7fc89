"""Bringing zones in from other tools, and exporting them.

An import has three steps. `formats/` reads a file into a SourceZone, `importer.py` converts that to manifests, and
`apply.py` proposes the writes that make a stored zone equal to them. Read `importer.py` first.
`exporter.py` goes the other way, and `external_dns/` tries a migration from external-dns.
"""
