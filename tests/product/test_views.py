"""A public and an internal view of one domain in `dns-api up`, through the CLI, the console and DNS."""

import asyncio
import html
import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import dns.message
import dns.query
import dns.tsig
import dns.update
import dns.xfr
import dns.zone
import pytest

from controllers.api.group import HOSTED_ZONES
from lib.zonemodel.hosted_zone import SERVER_GROUP_LABEL
from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.console.session import FormParser, confirm, form_value, sign_in
from tests.product.commands import patch
from tests.product.product import READY, START_S, Product
from tests.server.client import DnsClient
from tests.support.objects import PROVIDER, manifest, new_namespace
from tools.polling import TIMEOUT_S, poll_until
from tools.ports import free_port

pytestmark = pytest.mark.slow

DOMAIN = "views.test"


@dataclass
class Views:
    """An installation with the Zones `public` and `internal`, both of which allow transfers."""

    product: Product
    inside: DnsClient
    cli: Cli
    console_url: str

    @property
    def outside(self) -> DnsClient:
        return self.product.dns

    def browse(self, path: str, form: dict[str, str] | None = None) -> tuple[int, str]:
        async def send() -> tuple[int, str]:
            async with sign_in(self.console_url) as session:
                return await session.send(path, form)

        return asyncio.run(send())

    def ingress(self, name: str, ingress_class: str, address: str) -> None:
        metadata = {"name": name, "annotations": {"external-dns.alpha.kubernetes.io/target": address}}
        spec = {"ingressClassName": ingress_class, "rules": [{"host": f"app.{DOMAIN}"}]}
        manifest = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}
        self.cli.ok("apply", "-f", "-", stdin=json.dumps(manifest))


@pytest.fixture(scope="module")
def views(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Views]:
    inside = DnsClient("127.0.0.1", free_port())
    options = ("--server-group", f"internal={inside.host}:{inside.port}", "--console", "127.0.0.1:0")
    product = Product(tmp_path_factory.mktemp("views"), options=options)
    try:
        output = product.launch()
        assert output.until(READY, START_S), product.log.read_text()
        cli = Cli({"KUBECONFIG": str(product.kubeconfig)})
        cli.ok("zone", "create", DOMAIN, "--name=public", "--name-server=ns.example.net")
        cli.ok("zone", "create", DOMAIN, "--name=internal", "--server-group=internal")
        cli.ok("zone", "set", "public", "internal", "--allow-transfer=127.0.0.1", "--yes")
        yield Views(product, inside, cli, re.findall(r"console +(\S+)", output.text)[0])
        assert product.logged_errors() == ""
    finally:
        product.stop()


def answer(server: DnsClient, name: str, kind: str = "A") -> list[str]:
    reply = dns.query.udp(dns.message.make_query(f"{name}.{DOMAIN}", kind), server.host, TIMEOUT_S, server.port)
    return sorted(str(each) for rrset in reply.answer for each in rrset)


def transfer(server: DnsClient) -> str:
    return dns.zone.from_xfr(dns.query.xfr(server.host, DOMAIN, port=server.port, lifetime=TIMEOUT_S)).to_text()


@pytest.mark.cluster
def test_sources_wait_for_selectors_and_then_reach_their_own_views(views: Views) -> None:
    views.cli.ok("zone", "sources", "internal", "--select=none")  # `zone create` has given the second view a selector.
    views.ingress("inner", "internal", "10.0.0.7")
    views.ingress("outer", "public", "203.0.113.7")
    poll_until(lambda: "(AmbiguousZone)" in views.cli.ok("get", "events", "-o", "json"), "a warning on the sources")
    assert answer(views.outside, "app") == answer(views.inside, "app") == []

    form = {"select": "ingress-class=internal", "fallback": "", "excludeNetworks": "", "include": ""}
    form |= {"ttl": "1m", "alias": "false", "excludeHostnames": "test-.*"}
    assert views.browse("/zones/default/internal/sources", form | {"select": "class=x"})[0] == 422
    review = views.browse("/zones/default/internal/sources", form)[1]
    assert f"+ app.{DOMAIN} 60 A 10.0.0.7" in review
    status, page = views.browse("/zones/default/internal/sources", form | {"confirm": form_value(review, "confirm")})
    assert (status, ">ingress-class=internal</textarea>" in page) == (200, True)
    assert 'value="60"' in page
    assert '<option value="false" selected>' in page
    poll_until(lambda: answer(views.inside, "app") == ["10.0.0.7"], "the internal address")
    poll_until(lambda: answer(views.outside, "app") == ["203.0.113.7"], "the public address")
    views.cli.ok("wait", "endpointrecordsets", "--for=condition=Resolved")
    # A server answers before the RecordSet's status says so, and until then the trace calls it not live.
    poll_until(lambda: views.cli.run("trace", f"app.{DOMAIN}").code == 0, "both records to be live")
    _, page = views.browse(f"/trace?name=app.{DOMAIN}")
    decisions = re.findall(
        r'Ingress default/(\w+)</td><td data-label="Zone">default/(\w+).*?>([\w ]+)</span>', page, re.DOTALL
    )
    assert sorted(decisions) == [
        ("inner", "internal", "Selected"),
        ("inner", "public", "Not selected"),
        ("outer", "internal", "Not selected"),
        ("outer", "public", "Default"),
    ]
    assert views.cli.ok("trace", f"app.{DOMAIN}").splitlines()[-1] in page
    assert re.search(r"get A 10.0.0.7\b.* Zone default/internal and A 203.0.113.7\b.* Zone default/public", page)
    assert "10.0.0.7" not in views.cli.ok("zone", "history", "public") + transfer(views.outside)


@pytest.mark.cluster
def test_included_records_follow_their_original_unless_overridden(views: Views) -> None:
    cli = views.cli
    assert "several Zones match" in cli.run("record", "add", f"www.{DOMAIN}", "A", "203.0.113.1").stderr
    cli.ok("record", "add", "www", "A", "203.0.113.1", "--zone=public")
    cli.ok("record", "add", "www", "AAAA", "2001:db8::1", "--zone=public")
    cli.ok("record", "add", "alias", "TXT", "shared", "--zone=public")
    cli.ok("zone", "include", "internal", "public")
    assert answer(views.inside, "www") == ["203.0.113.1"]
    assert "managed by Zone default/public" in cli.run("record", "delete", "www", "A", "--zone=internal").stderr

    exported = views.product.log.with_name("internal.zone")
    exported.write_text(cli.ok("zone", "export", "internal"))
    before = cli.ok("record", "list", "--zone=internal")
    cli.ok("zone", "import", str(exported), "--name=internal", "--apply", "--prune")
    assert cli.ok("record", "list", "--zone=internal") == before

    cli.ok("record", "set", "www", "A", "10.0.0.1", "--zone=internal", "--dry-run")
    cli.ok("record", "set", "www", "A", "10.0.0.1", "--zone=internal")
    assert (answer(views.inside, "www"), answer(views.outside, "www")) == (["10.0.0.1"], ["203.0.113.1"])
    poll_until(lambda: answer(views.inside, "www", "AAAA") == [], "the public IPv6 address to be hidden")
    cli.ok("record", "set", "www", "A", "203.0.113.2", "--zone=public")
    cli.ok("record", "delete", "www", "A", "--zone=internal")
    poll_until(lambda: answer(views.inside, "www") == ["203.0.113.2"], "the included record")
    cli.ok("zone", "include", "internal", "none")
    assert answer(views.inside, "alias", "TXT") == []


@pytest.mark.cluster
def test_update_key_works_only_through_its_own_group(views: Views) -> None:
    secret = re.findall(r'secret "(.*)"', views.cli.ok("key", "create", "dhcp", "--zone=internal"))[0]
    views.cli.ok("wait", "updatekey/dhcp", "--for=condition=Accepted")
    assert str(views.inside.port) in views.cli.ok("key", "show", "dhcp", "--format=lego")
    key = dns.tsig.Key("dhcp.default", secret)

    def send(server: DnsClient) -> str:
        update = dns.update.UpdateMessage(DOMAIN, keyring=key)
        update.add("laptop", 60, "A", "10.0.0.99")
        return dns.query.tcp(update, server.host, TIMEOUT_S, server.port).rcode().name

    assert (send(views.outside), send(views.inside)) == ("REFUSED", "NOERROR")
    assert "10.0.0.99" in transfer(views.inside)
    assert "10.0.0.99" not in transfer(views.outside)
    with pytest.raises(dns.xfr.TransferError):
        list(
            dns.query.xfr(
                views.outside.host,
                DOMAIN,
                port=views.outside.port,
                keyring={key.name: key},
                keyname=key.name,
                lifetime=TIMEOUT_S,
            )
        )


@pytest.mark.cluster
def test_snapshot_returns_to_its_group_if_its_label_is_changed(views: Views) -> None:
    views.cli.ok("record", "add", "nas", "A", "10.0.0.5", "--zone=internal")
    relabel = {"metadata": {"labels": {SERVER_GROUP_LABEL: "other"}}}
    uid = patch(views.product, HOSTED_ZONES, "internal", relabel)["metadata"]["uid"]
    poll_until(lambda: uid not in views.cli.ok("get", "hostedzones", "-o", "json"), "the deletion")
    poll_until(lambda: answer(views.inside, "nas") == ["10.0.0.5"], "the zone")
    zone_class = json.loads(views.cli.ok("get", "zoneclass", "internal", "-o", "json"))
    zone_class["metadata"] = {"name": "internal"}
    zone_class["spec"]["parameters"]["serverGroup"] = "other"
    assert "immutable" in views.cli.run("apply", "--force", "-f", "-", stdin=json.dumps(zone_class)).stderr


@pytest.mark.cluster
def test_zone_waits_for_the_servers_of_its_own_group(views: Views) -> None:
    views.cli.ok("zone", "create", "other.test", "--server-group=absent", "--name-server=ns.example.net", "--no-wait")
    poll_until(lambda: bool(re.search(r"ProviderUnavailable .* absent", views.cli.ok("zone", "list"))), "the status")
    views.cli.ok("zone", "delete", "other.test-absent")
    views.cli.ok("verify", "internal")


@pytest.mark.cluster
def test_tenant_cannot_take_over_a_name_in_another_view(views: Views) -> None:
    cli, domain = views.cli, "shared.test"

    def apply(namespace: str, kind: str, name: str, spec: dict[str, Any]) -> None:
        cli.ok("apply", "-n", namespace, "-f", "-", stdin=json.dumps(manifest(kind, name, spec)))

    def record(zone: str, address: str) -> dict[str, Any]:
        zone_ref, body = {"namespace": "default", "name": zone}, {"addresses": [address]}
        return {"zoneRef": zone_ref, "provider": PROVIDER, "name": "shop", "type": "A", "ttl": 60, "a": body}

    def is_served_inside(address: str) -> bool:
        query = dns.message.make_query(f"shop.{domain}", "A")
        return address in str(dns.query.udp(query, views.inside.host, TIMEOUT_S, views.inside.port).answer)

    for name in ("victim", "attacker"):
        cli.ok("apply", "-f", "-", stdin=json.dumps(new_namespace(name)))
    selector = {"matchExpressions": [{"key": "kubernetes.io/metadata.name", "operator": "Exists"}]}
    grant = {"namespaces": {"selector": selector}, "records": [{"name": {"pattern": "shop"}, "types": ["A"]}]}
    common = {"domainName": domain, "provider": PROVIDER, "allowedRecordSets": [grant]}
    apply("default", "Zone", "outer", common | {"zoneClassRef": {"name": "public"}})
    apply("victim", "RecordSet", "shop", record("outer", "203.0.113.1"))
    cli.ok("wait", "recordset/shop", "-n", "victim")
    parameters = {"nameServers": [{"name": "ns.example.net"}], "serverGroup": "internal"}
    controller = f"{PROVIDER['name']}/controller"
    apply(
        "default", "ZoneClass", "inner", {"provider": PROVIDER, "controllerName": controller, "parameters": parameters}
    )
    apply("default", "Zone", "inner", common | {"zoneClassRef": {"name": "inner"}, "include": {"name": "outer"}})
    poll_until(lambda: is_served_inside("203.0.113.1"), "the included record")

    apply("attacker", "RecordSet", "shop", record("inner", "203.0.113.66"))
    cli.ok("wait", "recordset/shop", "-n", "attacker", "--for=condition=Accepted=False")
    apply("victim", "RecordSet", "shop", record("outer", "203.0.113.2"))
    poll_until(lambda: is_served_inside("203.0.113.2"), "the victim's change")


def test_console_shows_a_refused_hostname_and_grants_it(views: Views) -> None:
    views.cli.ok("zone", "create", "apps.test", "--name-server=ns.example.net")
    metadata = {"namespace": "shop", "name": "web", "annotations": {"external-dns.kubernetes.io/target": "192.0.2.9"}}
    ingress: dict[str, Any] = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata}
    ingress["spec"] = {"rules": [{"host": "shop.apps.test"}, {"host": "shop.elsewhere.test"}]}
    for each in (new_namespace("shop"), ingress):
        views.cli.ok("apply", "-f", "-", stdin=json.dumps(each))
    poll_until(lambda: "shop.apps.test: Refused" in views.browse("/")[1], "the problem on the first page")
    for path in ("/", "/zones/default/apps.test", "/trace?name=shop.apps.test"):
        page = views.browse(path)[1]
        assert ("Ingress shop/web" in page, ">Grant the name<" in page, "elsewhere" in page) == (
            True,
            True,
            False,
        )
    assert "shop.apps.test" not in views.browse("/zones/default/public")[1]

    async def press_button() -> None:
        async with sign_in(views.console_url) as session:
            (link,) = re.findall(r'href="[^"]*(/zones/[^"]*)"[^>]*>Grant the name<', (await session.send("/"))[1])
            forms = FormParser((await session.send(html.unescape(link)))[1]).forms
            await confirm(session, link.partition("?")[0], next(each for each in forms if "extent" in each))

    asyncio.run(press_button())
    assert "namespace shop: shop (A)\n" in views.cli.ok("zone", "show", "apps.test")
    poll_until(lambda: "shop.apps.test is live" in views.cli.ok("get", "events", "-n", "shop"), "the hostname")
    views.cli.ok("delete", "ingress", "web", "-n", "shop")
