"""The name server process of `dns-api up`. `dns_api.standalone.up.name_servers` supervises it.

Read `__main__.py` first. The process restricts its own file access with `confinement.py`, and talks to its parent
through `channel.py`.
"""

MAIN_MODULE = f"{__name__}.__main__"
