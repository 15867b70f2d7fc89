"""In-memory zones: indexing, validation, lookup and compilation into precompiled answers."""
