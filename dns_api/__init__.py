"""The `dns-api` command. This is the only top-level name that the wheel installs, and it has no Python API.

`cli/` parses flags and prints, `operations/` does what the user asked for, and `standalone/` is the API server and
runtime of `dns-api up`. Read `cli/main.py` first. `__main__.py` only sets the import path and calls it.
"""
