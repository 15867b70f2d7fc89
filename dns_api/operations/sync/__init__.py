"""`dns-api sync`: make the installation equal to a directory of zone files and manifests.

`directory.py` reads the files, and `targets.py` finds the Zone of each. For each zone, `edits.py` decides which live
records stay although they differ from the files, and the importer plans the others. `objects.py` plans the other
manifests. Read `proposal.py` first, which joins all of that into one proposal for the usual review.
"""
