"""The `dns-api` command-line interface."""
