"""A zone on a primary server, for the tests of leaving it."""

from pathlib import Path

from tests.controllers.providers.rfc2136.servers import KEY_NAME, SECRET
from tests.dns_api.cli.command import Cli
from tests.support.objects import to_yaml

DOMAIN = "moving.test"
ZONE_TEXT = """$TTL 5
@ SOA ns1 hostmaster 1 3600 600 86400 5
@ NS ns1
ns1 A {address}
www A 192.0.2.1
www AAAA 2001:db8::1
*.wild A 192.0.2.2
@ MX 10 www
"""


def import_from_server(cli: Cli, server: str, folder: Path, text: str = ZONE_TEXT) -> None:
    """Create the class `bind` for a server at HOST:PORT, and adopt its zone."""
    provider, metadata = "rfc2136.dns.appthrust.io", {"name": "bind"}
    tsig = {"keyName": KEY_NAME, "secretRef": {"name": "bind", "key": "secret"}}
    spec = {
        "provider": {"name": provider, "version": "v1alpha1"},
        "controllerName": f"{provider}/controller",
        "identityRef": {"name": "bind"},
        "parameters": {"nameServers": [server]},
    }
    manifests = to_yaml(
        {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"secret": SECRET}},
        {
            "apiVersion": f"{provider}/v1alpha1",
            "kind": "RFC2136Identity",
            "metadata": metadata,
            "spec": {"server": server, "tsig": tsig},
        },
        {"apiVersion": "dns.appthrust.io/v1alpha1", "kind": "ZoneClass", "metadata": metadata, "spec": spec},
    )
    cli.ok("apply", "-f", "-", stdin=manifests)
    (path := folder / "import.zone").write_text(text.format(address=server.partition(":")[0]))
    target = ("--provider", "rfc2136", "--zone-class", "bind")
    result = cli.run("zone", "import", str(path), "--origin", DOMAIN, *target, "--apply")
    # The import ends by verifying the zone through its delegation, which a test network may lack.
    assert "5 to create" in result.stdout, result
    cli.ok("wait", "recordsets")
