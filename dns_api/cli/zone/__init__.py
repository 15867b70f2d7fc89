"""The `zone` commands."""
