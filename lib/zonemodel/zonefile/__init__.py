"""Master file parsing and formatting (RFC 1035 section 5)."""
