"""In-memory zones: indexing, validation, lookup and encoding of answers.

Read `lookup.py` first: it finds the records for a question in the index of `index.py`. `catalog.py` has the current
version of each zone.
"""
