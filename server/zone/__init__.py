"""In-memory zones: indexing, validation, lookup and encoding of answers."""
