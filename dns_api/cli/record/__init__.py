"""The `record` commands."""
