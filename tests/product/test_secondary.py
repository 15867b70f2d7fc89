"""A secondary of BIND is created, followed, restarted and converted with the CLI. Knot and BIND follow a catalog."""

import asyncio
from collections.abc import Callable, Coroutine
from contextlib import suppress
from functools import partial
from pathlib import Path

import dns.message
import dns.query
import dns.rcode
import pytest

from controllers.api.group import SECRETS, SERVICES, ZONES
from controllers.api.zone import CATALOG_NOT_FOLLOWED
from lib.kube.config import connect
from tests.dns_api.cli.command import Cli
from tests.product.commands import run_cli
from tests.product.conftest import new_harness
from tests.product.existing_zones import zone_text
from tests.product.harness import Harness
from tests.product.product import Up
from tests.server.client import DnsClient
from tests.server.transfer.daemon import KEY_LINE, KEY_NAME, Bind, Daemon, Knot, Role, run_daemon
from tests.server.transfer.zone import fetch, serial, wait_for_serial
from tests.support.name_servers import HOST
from tools.polling import poll_until
from tools.ports import free_port

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

EXTERNAL_DNS = "external-dns.alpha.kubernetes.io"
type Dns = Callable[..., Coroutine[None, None, str]]


def command_line(product: Up, namespace: str) -> Dns:
    async def run(*args: str | Path, exit_code: int = 0) -> str:
        result = await run_cli(product, *args, "-n", namespace)
        assert result.code == exit_code, result.stdout + result.stderr
        return result.stdout + result.stderr

    return run


@pytest.mark.cluster
async def test_secondary_follows_bind_and_is_converted_without_a_gap(
    product: Up, harness: Harness, tmp_path: Path
) -> None:
    dns_api, domain, port = command_line(product, harness.namespace), harness.domain, product.dns.port
    key, wrong_key = tmp_path / "key", tmp_path / "wrong"
    key.write_text(KEY_LINE)
    wrong_key.write_text(f"hmac-sha256:{KEY_NAME}:d3Jvbmcgc2VjcmV0IG9mIHRoZSB0ZXN0")
    bulk = "".join(f"host{number} TXT {'x' * 200}\n" for number in range(400))  # Several messages and pages.

    async with run_daemon("bind", tmp_path / "bind", Role(domain, secondary=port), zone_text(domain, 1, bulk)) as bind:
        await wait_for_serial(bind.port, domain, 1)
        create = ("zone", "create", domain, "--primary", f"{HOST}:{bind.port}", "--name-server", "ns.example.net")
        assert "BADSIG" in await dns_api(*create, "--tsig-keys", wrong_key, exit_code=1)
        assert "ProviderAccessDenied" in await dns_api("zone", "list")
        assert harness.rcode("www", "A") == "REFUSED"
        assert "serial 1" in await dns_api("zone", "set", domain, "--tsig-keys", key, "--yes")
        await dns_api("zone", "set", domain, "--allow-transfer", HOST, "--yes")
        assert await fetch(port, domain, signed=False) == await fetch(bind.port, domain)
        assert KEY_NAME in await dns_api("zone", "show", domain)
        assert "host399" in await dns_api("zone", "export", domain)
        assert "192.0.2.1" in await dns_api("record", "list", "--zone", domain)
        assert "secondary zone" in await dns_api("record", "add", f"new.{domain}", "A", "192.0.2.7", exit_code=1)
        assert "secondary zone" in await dns_api("key", "create", "router", "--zone", domain, exit_code=1)
        assert "secondary zone" in await dns_api("dnssec", "enable", domain, exit_code=1)

        service = {"apiVersion": "v1", "kind": "Service", "spec": {"type": "LoadBalancer", "ports": [{"port": 80}]}}
        annotations = {f"{EXTERNAL_DNS}/hostname": f"web.{domain}", f"{EXTERNAL_DNS}/target": "192.0.2.8"}
        metadata = {"namespace": harness.namespace, "name": "web", "annotations": annotations}
        await harness.client.create(SERVICES, service | {"metadata": metadata})
        status = partial(Cli({"KUBECONFIG": str(product.kubeconfig)}, harness.namespace).ok, "get", "-o", "json")
        await asyncio.to_thread(poll_until, lambda: "secondary zone" in status("endpointrecordsets"), "the refusal")
        assert harness.rcode("web", "A") == "NXDOMAIN"
        await harness.delete(SERVICES, "web")
        await asyncio.to_thread(poll_until, lambda: "192.0.2.8" not in status("recordsets"), "the cleanup")
        assert "no RecordSets to verify" in await dns_api("verify", domain, exit_code=1)

        for number, extra in ((2, bulk.replace("host1 ", "other ")), (3, "")):
            bind.zone_file.write_text(zone_text(domain, number, extra))
            bind.reload()  # The refresh interval is an hour, so only the signed NOTIFY can cause the transfer.
            await wait_for_serial(port, domain, number)
            assert await fetch(port, domain, signed=False) == await fetch(bind.port, domain)
        assert ": IXFR started" in bind.log_file.read_text()
        expected = await fetch(bind.port, domain)

    conversion = asyncio.create_task(dns_api("zone", "convert", domain, "--yes"))
    while not conversion.done():
        assert await asyncio.to_thread(harness.answer, "a.apps", "A")
        await asyncio.wait([conversion], timeout=0.01)
    assert "converted" in await conversion
    converted = await fetch(port, domain, signed=False)
    assert [each for each in converted if each[2] != "SOA"] == [each for each in expected if each[2] != "SOA"]
    assert (await serial(port, domain) or 0) > 3
    await dns_api("record", "add", f"new.{domain}", "A", "192.0.2.7")
    assert await harness.names(SECRETS) == []


async def test_secondary_of_a_catalog_says_that_its_members_are_not_followed(
    product: Up, harness: Harness, tmp_path: Path
) -> None:
    dns_api, domain = command_line(product, harness.namespace), harness.domain
    (key := tmp_path / "key").write_text(KEY_LINE)
    text = zone_text(domain, 1, "version TXT 2\none.zones PTR member.example.\n")
    async with run_daemon("bind", tmp_path / "bind", Role(domain, secondary=product.dns.port), text) as bind:
        await wait_for_serial(bind.port, domain, 1)
        created = await dns_api("zone", "create", domain, "--primary", f"{HOST}:{bind.port}", "--tsig-keys", key)
    assert CATALOG_NOT_FOLLOWED in created
    assert CATALOG_NOT_FOLLOWED in await dns_api("zone", "show", domain)
    await harness.until_exists(ZONES, domain, lambda zone: CATALOG_NOT_FOLLOWED in str(zone["status"]["conditions"]))
    assert product.dns.query("member.example", "SOA").rcode() == dns.rcode.REFUSED


async def test_copy_survives_a_restart_and_a_restore_and_then_expires(own_product: Up, tmp_path: Path) -> None:
    async with connect(own_product.kubeconfig) as client:
        harness = await new_harness(own_product, client)
        dns_api, domain, port = command_line(own_product, harness.namespace), harness.domain, own_product.dns.port
        odd = f"Office\\032Printer._ipp._tcp TXT a\n@ ZONEMD 1 1 1 {'00' * 48}\n"
        (key := tmp_path / "key").write_text(KEY_LINE)
        async with run_daemon(
            "knot", tmp_path / "knot", Role(domain, secondary=port), zone_text(domain, 1, odd)
        ) as knot:
            await wait_for_serial(knot.port, domain, 1)
            await dns_api("zone", "create", domain, "--primary", f"{HOST}:{knot.port}", "--tsig-keys", key)
            assert harness.answer("office\\032printer._ipp._tcp", "TXT")
            assert harness.answer("@", "ZONEMD")
            assert (await run_cli(own_product, "backup", tmp_path / "backup")).code == 0
            await dns_api("zone", "delete", domain)
            assert all(each.startswith("deleted-zone-") for each in await harness.names(SECRETS))
            assert (await run_cli(own_product, "restore", tmp_path / "backup")).code == 0
            await harness.until_programmed(ZONES, domain)
            knot.zone_file.write_text(zone_text(domain, 2, odd, timers="1 1 1"))
            knot.reload()
            await wait_for_serial(port, domain, 2)

        await asyncio.to_thread(own_product.stop)
        await asyncio.to_thread(own_product.start)
        await harness.until_exists(ZONES, domain, lambda zone: "SERVFAIL" in str(zone["status"]))
        await wait_until_gone(port, domain)
        assert harness.rcode("www", "A") == "SERVFAIL"
        assert (
            "The copy expired"
            in (await run_cli(own_product, "describe", "zone", domain, "-n", harness.namespace)).stdout
        )

        assert "ZONEMD" in await dns_api("zone", "convert", domain, exit_code=1)
        await dns_api("zone", "convert", domain, "--accept-losses", "--yes", exit_code=3)
        assert harness.answer("www", "A")


async def wait_until_gone(port: int, domain: str) -> None:
    await wait_for_serial(port, domain, None)  # type: ignore[arg-type]  # None means that there is no answer.


class CatalogKnot(Knot):
    def configuration(self) -> str:
        member = "template:\n  - id: member\n    master: peer\n    acl: notice\n    zonefile-sync: -1\n"
        text = super().configuration().replace("template:\n", member).replace(f"    key: {KEY_NAME}\nacl:", "acl:")
        return f"{text}    catalog-role: interpret\n    catalog-template: member\n"


class CatalogBind(Bind):
    def configuration(self) -> str:
        primaries = f"default-primaries {{ {HOST} port {self.role.primary}; }}"
        catalog = f'catalog-zones {{ zone "{self.role.zone}" {primaries} in-memory yes min-update-interval 0; }};'
        text = super().configuration().replace(f' key "{KEY_NAME}";', ";")
        return text.replace("recursion no;", f"recursion no;\n    {catalog}")


@pytest.mark.cluster
async def test_knot_and_bind_follow_the_catalog(product: Up, harness: Harness, tmp_path: Path) -> None:
    dns_api, catalog = command_line(product, harness.namespace), f"{harness.namespace}.invalid"
    first, second, outsider = (f"{name}-{harness.domain}" for name in ("first", "second", "outsider"))
    role = Role(catalog, primary=product.dns.port)
    daemons: list[Daemon] = [kind(tmp_path / kind.__name__, role, free_port()) for kind in (CatalogKnot, CatalogBind)]

    await dns_api("zone", "create", first, "--name-server", "ns.example.net")
    await dns_api("zone", "create", catalog, "--catalog")
    notify = [argument for each in daemons for argument in ("--notify", f"{HOST}:{each.port}")]
    await dns_api("zone", "set", catalog, "--allow-transfer", HOST, *notify, "--yes")
    await command_line(product, "default")("zone", "create", outsider, "--name-server", "ns.example.net")

    async def wait_until_followed(domain: str) -> None:
        expected = await serial(product.dns.port, domain)
        assert expected is not None
        for daemon in daemons:
            await wait_for_serial(daemon.port, domain, expected)

    try:
        for daemon in daemons:
            daemon.start()
        await wait_until_followed(first)
        await dns_api("zone", "create", second, "--name-server", "ns.example.net")
        await wait_until_followed(second)
        await dns_api("zone", "delete", first)
        for daemon in daemons:
            await wait_until_gone(daemon.port, first)
        await dns_api("record", "add", f"www.{second}", "A", "192.0.2.1")
        await wait_until_followed(second)
    finally:
        for daemon in daemons:
            await asyncio.to_thread(daemon.stop)
    assert sum(each[2] == "PTR" for each in await fetch(product.dns.port, catalog, signed=False)) == 1
    assert "catalog zone" in await dns_api("record", "add", f"a.{catalog}", "A", "192.0.2.1", exit_code=1)
    assert product.dns.query(outsider, "SOA").rcode() == dns.rcode.NOERROR


class SigningKnot(Knot):
    def configuration(self) -> str:
        policy = "policy:\n  - id: nsec3\n    nsec3: on\ntemplate:\n"
        text = super().configuration().replace("template:\n", policy)
        return f"{text}    dnssec-signing: on\n    dnssec-policy: nsec3\n"


async def test_signed_copy_validates_and_is_not_converted_by_accident(
    product: Up, harness: Harness, tmp_path: Path
) -> None:
    dns_api, domain, port = command_line(product, harness.namespace), harness.domain, product.dns.port
    knot = SigningKnot(tmp_path / "knot", Role(domain, secondary=port), free_port())

    async def assert_same_answers(number: int) -> None:
        theirs = DnsClient(HOST, knot.port)
        await asyncio.to_thread(poll_until, lambda: f"192.0.2.{number}" in str(ask(theirs, "www", "A")), "Knot")
        await wait_for_serial(port, domain, await serial(knot.port, domain) or 0)
        for question in (("@", "SOA"), ("@", "DNSKEY"), ("@", "NS"), ("www", "A"), ("www", "TXT"), ("none", "A")):
            assert ask(product.dns, *question) == ask(theirs, *question)

    def ask(server: DnsClient, owner: str, rdtype: str) -> set[str]:
        query = dns.message.make_query(f"{owner}.{domain}".removeprefix("@."), rdtype, want_dnssec=True)
        with suppress(OSError):
            reply = dns.query.tcp(query, server.host, 10, server.port)
            return {line for each in reply.answer or reply.authority for line in each.to_text().splitlines()}
        return set()

    try:
        knot.start(zone_text(domain, 1))
        await asyncio.to_thread(poll_until, lambda: bool(ask(DnsClient(HOST, knot.port), "www", "A")), "Knot")
        await dns_api("zone", "create", domain, "--primary", f"{HOST}:{knot.port}", "--name-server", "ns.example.net")
        await assert_same_answers(1)
        knot.zone_file.write_text(zone_text(domain, 9))
        knot.reload()
        await assert_same_answers(9)
    finally:
        await asyncio.to_thread(knot.stop)

    assert "DS records" in await dns_api("zone", "convert", domain, exit_code=1)
    await harness.client.patch_merge(ZONES, {"spec": {"secondary": None}}, namespace=harness.namespace, name=domain)
    await harness.until_condition(ZONES, domain, "Programmed", "False", "ExternalResourceMismatch")
    assert "RRSIG" in str(ask(product.dns, "www", "A"))
    await dns_api("zone", "convert", domain, "--accept-losses", "--yes", exit_code=3)
    assert ask(product.dns, "www", "A") == {f"www.{domain}. 300 IN A 192.0.2.9"}
