"""The `dns-api zone` commands.

Read `command.py` first: it collects the subcommands. Most of them have a module of their own, such as
`lifecycle_command.py` for `create` and `delete`, and call `dns_api/operations/zones/`.
"""
