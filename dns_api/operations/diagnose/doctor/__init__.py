"""Read-only health checks for an installation and its zones."""
