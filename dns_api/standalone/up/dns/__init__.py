"""The name server process of `dns-api up`. `dns_api.standalone.up.name_servers` supervises it."""

MAIN_MODULE = f"{__name__}.__main__"
