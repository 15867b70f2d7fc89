"""The parser and formatter of zone files (master files, RFC 1035 section 5), for the name server and for imports.

Read `codec.py` first: it reads and writes whole zones. `reader.py` parses the entries, after `budget.py` has checked
the size of all that they include and generate. The name server has a faster twin in `server/native/src/zonefile/`.
Dialects and the files of other programs are read in `dns_api/operations/imports/formats/`.
"""
