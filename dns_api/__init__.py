"""The only top-level name that dns-api installs. It has no Python API; see `__main__` for the launcher."""
