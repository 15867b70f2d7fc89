"""UDP, TCP and TLS listeners."""
