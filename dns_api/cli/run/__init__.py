"""The long-running commands: `up`, `manager`, `server` and `update-gateway`.

Each turns its flags into a configuration, sets up logs and signals, and starts a component. Read `manager.py` first,
and then `server.py`. `up.py` takes the options of both.
"""
