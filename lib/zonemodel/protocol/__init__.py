"""What the manager and the name server both need of the DNS protocol: received messages, TSIG and zone transfers."""
