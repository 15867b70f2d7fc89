"""DNS provider implementations and their shared helpers."""
