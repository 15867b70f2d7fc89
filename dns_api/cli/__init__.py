"""The command line: flags, prompts and output. The work itself is done in `dns_api/operations/`.

Read `main.py` first: it lists the commands, and imports a command's module only when that command runs. A command that
changes DNS hands a proposal to `change.py`, which shows the plan, asks, and applies it.
"""
