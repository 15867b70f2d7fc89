"""What the manager and the name server both need of the DNS protocol: received messages, TSIG and zone transfers.

Read `client.py` first: it sends a request to a primary. `message_reader.py` parses the responses at a bounded cost, and
`tsig.py` signs and verifies messages.
"""
