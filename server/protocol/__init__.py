"""DNS wire format: queries, EDNS, cookies, TSIG and addresses.

Read `wire.py` first, for the parsing of a query. The parts of the protocol that the manager also needs are in
`lib/zonemodel/protocol/`.
"""
