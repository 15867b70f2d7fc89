"""Parsing of what people type or name in a command or a form. Nothing here contacts the API server.

Read `values.py` first: it parses names, TTLs and record data, and has the error that names the field at fault. Zone
files are parsed in `lib/zonemodel/zonefile/`, and other programs' files in `dns_api/operations/imports/formats/`.
"""
