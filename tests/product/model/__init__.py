"""A stateful test that uses the features of `dns-api up` in random combinations. See CONTRIBUTING.md.

zone.py          The model: what a user expects a zone to contain after each operation.
installation.py  The real thing, reached only through the CLI and DNS.
checks.py        Comparisons of the two.
machine.py       One action for each thing that users do, using actions.py and documents.py.
faults.py        Known faults, which generated steps avoid.
"""
