"""UDP, TCP and TLS listeners.

Read `udp.py` first, for the path of one packet. `tcp.py` adds framing and backpressure, and `turns.py` and
`connection_limit.py` keep one client from crowding out the others.
"""
