"""The `dns-api record` commands.

Read `command.py` first, for their flags and output. `dns_api/operations/records/editor.py` decides which RecordSets
they write.
"""
