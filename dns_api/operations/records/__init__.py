"""Adding, changing, renaming, deleting and withdrawing records.

Read `editor.py` first: it turns `record add` and the other edits into changes of a zone's RecordSets.
`dns_api/operations/change/` then reviews and writes those changes.
"""
