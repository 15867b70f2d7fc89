"""The checks that test_provider_guide.py runs in a source tree where the example provider is registered."""

from importlib import import_module
from ipaddress import IPv4Address

import pytest

from tests.dns_api.cli.command import Cli, load_command
from tests.helm.chart import find_object, names, only_providers, render_error
from tests.product.run import Products
from tests.support.objects import to_yaml
from tools.chart import NAMESPACE, render

pytestmark = pytest.mark.slow

PROVIDER = "minimal.dns.appthrust.io"
SETTINGS = (
    *only_providers(),
    "providers.minimal.enabled=true",
    "zones[0].provider=minimal",
    "zones[0].domains[0].name=example.com",
    "zones[0].allowedRecordSets[0].namespaces.from=All",
)


def test_chart_declares_a_zone_and_no_conversion_api() -> None:
    manifests = render(*SETTINGS)
    assert names(manifests, "Provider") == {PROVIDER}
    assert find_object(manifests, "Zone", "example.com")["spec"]["provider"]["name"] == PROVIDER
    assert names(manifests, "APIService") == set()
    assert "zones[0].ownerID: must not be set" in render_error(*SETTINGS, "zones[0].ownerID=prod")


@pytest.mark.parametrize(("settings", "enabled"), [((), "false"), (SETTINGS, "true")])
def test_manager_has_every_flag_that_the_chart_passes(settings: tuple[str, ...], enabled: str) -> None:
    deployment = find_object(render(*settings), "Deployment", "dns-api-manager")
    arguments = deployment["spec"]["template"]["spec"]["containers"][0]["args"]
    options = load_command("manager").commands["manager"].params
    known = {flag for option in options for flag in (*option.opts, *option.secondary_opts)}
    assert f"--minimal-controller-enabled={enabled}" in arguments
    assert {each.partition("=")[0] for each in arguments if each.startswith("--")} <= known


def test_zone_moves_to_the_class_of_the_chart(products: Products) -> None:
    service = import_module("controllers.providers.minimal.registration").SERVICE
    published = service.zones.setdefault("example.com", {})
    zone_class = find_object(render(*SETTINGS), "ZoneClass", "minimal")
    del zone_class["metadata"]["labels"]  # `zone set` refuses to change an object that Helm manages.
    with products.run() as up:
        cli = Cli({"KUBECONFIG": str(up.kubeconfig)}, NAMESPACE)
        cli.ok("zone", "create", "example.com", "--name-server=ns.example.org")
        cli.ok("record", "add", "www.example.com", "A", "192.0.2.1")
        cli.ok("apply", "-f", "-", stdin=to_yaml(zone_class))

        cli.ok("zone", "move", "example.com", "--zone-class=minimal", "--yes")
        cli.ok("zone", "move", "example.com", "--finish", "--yes")
        moved = dict(published)
        assert [each.rdatas for each in moved.values()] == [(IPv4Address("192.0.2.1").packed,)]

        for policy in ("Retain", "Delete"):
            cli.ok("zone", "set", "example.com", f"--record-deletion-policy={policy}", "--yes")
            assert cli.object("zoneclass", "minimal")["spec"]["parameters"]["recordDeletionPolicy"] == policy
        assert "owner" in cli.fails("zone", "set", "example.com", "--owner-id=prod", "--yes").lower()

        cli.ok("zone", "delete", "example.com", "--keep-records", "--yes")
        assert published == moved
