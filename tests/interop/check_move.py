"""Signed zones move between BIND and the hosted provider, while a validating Unbound resolves them.

The servers need port 53, so the module runs itself in a network namespace.
"""

import asyncio
import os
import re
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from itertools import count
from pathlib import Path

import dns.exception
import dns.flags
import dns.rcode
import dns.update
import pytest

from controllers.api.group import RECORD_SETS
from controllers.apps.source.ingress import INGRESSES
from lib.kube.config import connect
from tests.controllers.providers.rfc2136.servers import KEY_NAME, SECRET
from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.leaving import DOMAIN, ZONE_TEXT, import_from_server
from tests.interop.daemons import start
from tests.interop.signed_network import answers, run
from tests.product.product import ROOT, Product
from tests.server.client import DnsClient
from tests.simulator.cluster import Object
from tests.simulator.site import manifest, provider_ref
from tests.support.name_servers import ThirdPartyServer
from tests.support.objects import new_namespace, to_yaml
from tools.polling import poll_until

ROOT_SERVER, BIND, OURS, RESOLVER, INSIDE = (DnsClient(f"127.0.1.{host}", 53) for host in range(1, 6))
TTL_S = 5
ZONE, REVERSE = f"default/{DOMAIN}", "2.0.192.in-addr.arpa"
HOSTED = provider_ref("hosted")
TSIG_KEY = f'key "{KEY_NAME}" {{ algorithm hmac-sha256; secret "{SECRET}"; }};'


def start_bind(
    stack: ExitStack, folder: Path, server: DnsClient, domain: str, text: str, roles: Sequence[str] = ("csk",)
) -> None:
    """Serve a zone that BIND signs with one key for each role. It generates those that `folder` lacks."""
    keys = " ".join(f"{role} lifetime unlimited algorithm 13;" for role in roles)
    writer = "any" if server is ROOT_SERVER else f'key "{KEY_NAME}"'
    bind = ThirdPartyServer("bind", folder, server.port, server.host)
    (folder / "zone").write_text(text)
    config = f"""{bind.preamble()}
    {TSIG_KEY}
    dnssec-policy "one" {{ keys {{ {keys} }}; dnskey-ttl {TTL_S}; }};
    zone "{domain}" {{ type primary; file "zone"; dnssec-policy "one"; allow-update {{ {writer}; }}; allow-transfer {{ {writer}; }}; }};
    """
    stack.enter_context(bind.running(config))
    poll_until(lambda: bool(answers(server, domain, "DNSKEY")), f"the keys of {domain}", 30)


def update_root(update: dns.update.UpdateMessage) -> None:
    assert ROOT_SERVER.send(update, tcp=True).rcode() == dns.rcode.NOERROR


def delegate(instructions: str) -> None:
    """Act as the registrar: replace the NS records and their glue with those that the command has printed."""
    rows = re.findall(r"^  (\S+) +(NS|A) +(\S+)$", instructions, re.MULTILINE)
    assert any(kind == "NS" for _, kind, _ in rows), instructions
    update = dns.update.UpdateMessage(".")
    update.delete(f"{DOMAIN}.", "NS")
    for name, kind, value in rows:
        update.add(f"{name}.", TTL_S, kind, value)
    update_root(update)


def start_root_and_resolver(stack: ExitStack, folder: Path) -> None:
    hints = f". 3600 NS root.\nroot. 3600 A {ROOT_SERVER.host}\n"
    root = f"$TTL {TTL_S}\n. SOA root. root. 1 60 60 600 {TTL_S}\n{hints}"
    start_bind(stack, folder / "root", ROOT_SERVER, ".", root)
    (folder / "hints").write_text(hints)
    (folder / "anchor").write_text(f". IN DNSKEY {answers(ROOT_SERVER, '.', 'DNSKEY')[0][0]}\n")
    # A generated class gives NS records a TTL of an hour, which the test cannot wait for.
    config = (
        f'server:\n interface: {RESOLVER.host}\n username: ""\n chroot: ""\n pidfile: ""\n use-syslog: no\n'
        f" root-hints: {folder}/hints\n trust-anchor-file: {folder}/anchor\n do-not-query-localhost: no\n do-ip6: no\n"
        f' local-zone: "test." nodefault\n cache-max-ttl: {TTL_S}\n log-servfail: yes\n val-log-level: 2\n'
        f" directory: {folder}\n"
    )
    start(stack, folder, config, "unbound", "-d")


def register(name_server: str, server: DnsClient, keys: Path) -> None:
    """Delegate the domain securely to the server that signs it with the keys in a folder."""
    delegate(f"  {DOMAIN} NS {name_server}.{DOMAIN}.\n  {name_server}.{DOMAIN} A {server.host}")
    (ksk,) = (each for each in keys.glob("K*.key") if "DNSKEY 257" in each.read_text())
    update = dns.update.UpdateMessage(".")
    update.add(f"{DOMAIN}.", TTL_S, "DS", run("dnssec-dsfromkey", "-2", ksk).partition(" DS ")[2].strip())
    update_root(update)


def ask(server: DnsClient, name: str, kind: str = "A") -> str:
    """Return the values, or else the response code. An answer of the resolver counts only if it was validated."""
    try:
        reply = server.query(name, kind, flags=dns.flags.RD, want_dnssec=True)
    except OSError, dns.exception.Timeout:
        return "no response"
    if server is RESOLVER and not reply.flags & dns.flags.AD:
        return f"{reply.rcode().name}, not validated"
    values = sorted(str(each) for rrset in reply.answer if rrset.rdtype.name == kind for each in rrset)
    return " ".join(values) or reply.rcode().name


@dataclass(frozen=True)
class Expected:
    """A regular expression for the result of `ask`. A `*` in the name becomes a label that no cache has."""

    server: DnsClient
    name: str
    pattern: str
    kind: str = "A"

    def find_error(self, number: int = 0) -> str:
        found = ask(self.server, self.name.replace("*", f"x{number}"), self.kind)
        return "" if re.fullmatch(self.pattern, found) else f"{self.name} at {self.server.host}: {found}"

    def wait(self) -> None:
        poll_until(lambda: not self.find_error(), str(self), 40)


@contextmanager
def repeating(action: Callable[[int], None]) -> Iterator[None]:
    """Call a function with increasing numbers during the block, and then raise its error, if any."""
    done = threading.Event()

    def repeat() -> None:
        numbers = count(1)
        while not done.wait(0.05):
            action(next(numbers))

    with ThreadPoolExecutor() as pool:
        running = pool.submit(repeat)
        try:
            yield
        finally:
            done.set()
        running.result()


@contextmanager
def always(*expectations: Expected) -> Iterator[None]:
    for each in expectations:
        each.wait()
    results = Counter[str]()
    with repeating(lambda number: results.update(each.find_error(number) or "right" for each in expectations)):
        yield
        time.sleep(TTL_S + 1)
    print("answers:", dict(results))
    assert results.keys() == {"right"}


def move(cli: Cli, *destination: str) -> None:
    instructions = cli.ok("zone", "move", ZONE, *destination, "--yes", "--timeout", "60s")
    print(instructions)
    assert "still delegated" in cli.fails("zone", "move", ZONE, "--finish", "--yes")
    delegate(instructions)
    time.sleep(2 * TTL_S + 1)
    print(cli.ok("zone", "move", ZONE, "--finish", "--yes"))


def hosted_zone(name: str, domain: str, server: DnsClient, **spec: object) -> list[Object]:
    """Return a Zone and its class. Those on the public server are signed."""
    parameters: Object = {"nameServers": [{"name": f"ns.{domain}", "addresses": [server.host]}]}
    parameters |= {"soa": {"ttl": TTL_S}, "negativeTTL": TTL_S}
    if server is INSIDE:
        parameters["serverGroup"] = "internal"
    else:
        parameters["dnssec"] = {"enabled": True, "propagationDelay": 0, "parentCheckInterval": 2}
    zone_class = {"provider": HOSTED, "controllerName": f"{HOSTED['name']}/controller", "parameters": parameters}
    zone = {"domainName": domain, "provider": HOSTED, "zoneClassRef": {"name": name}, **spec}
    return [manifest("ZoneClass", "default", name, zone_class), manifest("Zone", "default", name, zone)]


def record_set(namespace: str, label: str, address: str, zone: str = DOMAIN) -> Object:
    spec = {"zoneRef": {"namespace": "default", "name": zone}, "provider": HOSTED, "name": label, "type": "A", "ttl": 1}
    return manifest(
        "RecordSet", namespace, f"{zone}-{label.removeprefix('*.')}", spec | {"a": {"addresses": [address]}}
    )


def ingress(label: str, ingress_class: str, address: str) -> Object:
    spec = {"ingressClassName": ingress_class, "rules": [{"host": f"{label}.{DOMAIN}"}]}
    built = manifest("Ingress", "shop", label, spec, "networking.k8s.io/v1")
    prefix = "external-dns.alpha.kubernetes.io"
    built["metadata"]["annotations"] = {f"{prefix}/target": address, f"{prefix}/ttl": "1"}
    return built


def create_site(cli: Cli) -> None:
    """Create a public zone that tenants share, an internal view of it, a reverse zone and a signed child."""
    grants = [{"namespaces": {"from": "All"}, "records": [{"name": {"pattern": "[a-z0-9]+"}, "types": ["A"]}]}]
    public, internal = ({"select": [{"ingressClasses": [name]}]} for name in ("public", "internal"))
    zones = [
        *(new_namespace(name) for name in ("shop", "rival")),
        *hosted_zone(DOMAIN, DOMAIN, OURS, allowedRecordSets=grants, sources=public),
        *hosted_zone("inside", DOMAIN, INSIDE, allowedRecordSets=grants, sources=internal, include={"name": DOMAIN}),
        *hosted_zone("reverse", REVERSE, OURS, reverse={}),
        *hosted_zone("lab", f"lab.{DOMAIN}", OURS, delegation={"ttl": TTL_S}),
    ]
    records = [
        record_set("default", "www", "192.0.2.1"),
        record_set("default", "*.wild", "192.0.2.2"),
        record_set("default", "*.db", "192.0.2.3", "lab"),
        record_set("default", "www", "10.0.0.1", "inside"),
        ingress("admin", "internal", "10.0.0.2"),
    ]
    cli.ok("apply", "-f", "-", stdin=to_yaml(*zones, *records))
    cli.ok("wait", "zones")


class Editor:
    """The owner and a tenant, whose manifests know nothing of the move. Every edit must reach the resolver."""

    def __init__(self, product: Product) -> None:
        self._product = product
        self.created: list[Expected] = []

    def edit(self, number: int) -> None:
        address = f"198.51.100.{number % 256}"
        records = [record_set("default", "api", address), record_set("shop", "shop", address)]
        self.apply(*records, record_set("shop", f"new{number}", address), ingress("app", "public", address))
        for label in ("api", "shop", "app"):
            Expected(RESOLVER, f"{label}.{DOMAIN}", address).wait()
        Expected(INSIDE, f"shop.{DOMAIN}", address).wait()
        self.created.append(Expected(RESOLVER, f"new{number}.{DOMAIN}", address))

    def apply(self, *manifests: Object) -> None:
        async def send() -> None:
            async with connect(self._product.kubeconfig) as client:
                for each in manifests:
                    await client.apply(INGRESSES if each["kind"] == "Ingress" else RECORD_SETS, each, manager="git")

        asyncio.run(send())


@pytest.fixture
def stack() -> Iterator[ExitStack]:
    with ExitStack() as entered:
        yield entered


@pytest.fixture
def product(stack: ExitStack, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Product]:
    for server in (ROOT_SERVER, BIND):  # BIND listens only on addresses that an interface has.
        run("ip", "address", "replace", server.host, "dev", "lo")
    (tmp_path / "resolv.conf").write_text(f"nameserver {RESOLVER.host}\n")
    monkeypatch.setenv("DNS_API_RESOLV_CONF", str(tmp_path / "resolv.conf"))
    start_root_and_resolver(stack, tmp_path)
    started = Product(tmp_path, options=["--console", "off", "--server-group", f"internal={INSIDE.host}:53"])
    started.dns = OURS
    stack.callback(started.stop)
    started.start()
    yield started
    assert started.logged_errors() == ""


@pytest.fixture
def cli(product: Product, tmp_path: Path) -> Cli:
    return Cli({"KUBECONFIG": str(product.kubeconfig), "HOME": str(tmp_path)})


class TestOutsideNamespace:
    __test__ = "DNS_API_HOST_ADDRESS" not in os.environ

    @pytest.mark.timeout(600)
    def test_all(self) -> None:
        subprocess.run([ROOT / "tools/with-netns", sys.executable, "-m", "pytest", "-s", __file__], check=True)


class TestInNamespace:
    __test__ = not TestOutsideNamespace.__test__

    def test_busy_zone_to_bind_and_back(self, stack: ExitStack, product: Product, cli: Cli, tmp_path: Path) -> None:
        create_site(cli)
        folder = tmp_path / "bind"
        cli.ok("dnssec", "export", ZONE, "--dir", str(folder))
        register("ns", OURS, folder)
        empty = ZONE_TEXT.format(address=BIND.host).partition("www")[0]
        start_bind(stack, folder, BIND, DOMAIN, empty, ("ksk", "zsk"))
        (tmp_path / "tsig").write_text(TSIG_KEY)
        editor = Editor(product)
        editor.edit(0)
        editor.apply(record_set("rival", "shop", "203.0.113.1"), record_set("rival", "www", "203.0.113.1"))

        expectations = (
            Expected(RESOLVER, f"www.{DOMAIN}", "192.0.2.1"),
            Expected(RESOLVER, f"*.wild.{DOMAIN}", "192.0.2.2"),
            Expected(RESOLVER, f"*.db.lab.{DOMAIN}", "192.0.2.3"),
            *(Expected(RESOLVER, f"{label}.{DOMAIN}", r"198.51.100.\d+") for label in ("api", "shop", "app")),
            Expected(OURS, f"1.{REVERSE}", f"www.{DOMAIN}.", "PTR"),
            Expected(INSIDE, f"www.{DOMAIN}", "10.0.0.1"),
            Expected(INSIDE, f"admin.{DOMAIN}", "10.0.0.2"),
            Expected(INSIDE, f"*.wild.{DOMAIN}", "192.0.2.2"),
            # No cache may hide a leak, or a competitor's record.
            *(Expected(server, f"admin.{DOMAIN}", "NXDOMAIN|REFUSED") for server in (RESOLVER, OURS, BIND)),
            *(Expected(server, f"www.{DOMAIN}", "192.0.2.1|NXDOMAIN|REFUSED") for server in (OURS, BIND)),
        )
        with always(*expectations), repeating(editor.edit):
            move(cli, "--provider", "rfc2136", "--primary", BIND.host, "--tsig-keys", str(tmp_path / "tsig"))
            Expected(OURS, DOMAIN, "REFUSED", "SOA").wait()
            time.sleep(TTL_S + 1)
            move(cli, "--zone-class", DOMAIN)
            time.sleep(TTL_S + 1)
        print("rounds of edits:", len(editor.created))
        assert [error for each in editor.created if (error := each.find_error())] == []
        assert ask(BIND, editor.created[-1].name) == "NXDOMAIN"
        assert "Secure" in cli.ok("dnssec", "status", ZONE)

    def test_keys_of_bind_are_imported_after_the_start(self, stack: ExitStack, cli: Cli, tmp_path: Path) -> None:
        folder = tmp_path / "bind"
        start_bind(stack, folder, BIND, DOMAIN, ZONE_TEXT.format(address=BIND.host))
        register("ns1", BIND, folder)
        with always(
            Expected(RESOLVER, f"www.{DOMAIN}", "192.0.2.[19]"), Expected(RESOLVER, f"*.wild.{DOMAIN}", "192.0.2.2")
        ):
            import_from_server(cli, f"{BIND.host}:53", tmp_path)
            waiting = cli.run("zone", "move", ZONE, "--provider", "hosted", "--yes", "--timeout", "5s")
            assert waiting.code != 0
            poll_until(
                lambda: "dnssec import" in cli.fails("zone", "move", ZONE, "--finish", "--yes"), "the advice", 30
            )
            assert ask(OURS, DOMAIN, "SOA") == "REFUSED"
            cli.ok("dnssec", "import", "--namespace", "default", *map(str, folder.glob("K*.key")))

            move(cli, "--provider", "hosted")
            cli.ok("record", "set", f"www.{DOMAIN}", "A", "192.0.2.9")
            Expected(RESOLVER, f"www.{DOMAIN}", "192.0.2.9").wait()
            assert ask(BIND, f"www.{DOMAIN}") == "192.0.2.1"
            move(cli, "--zone-class", "bind")
        assert ask(BIND, f"www.{DOMAIN}") == "192.0.2.9"
        assert ask(OURS, DOMAIN, "SOA") == "REFUSED"

    def test_signing_at_a_provider_that_reports_no_keys_is_noticed(
        self, stack: ExitStack, cli: Cli, tmp_path: Path
    ) -> None:
        start_bind(stack, tmp_path / "bind", BIND, DOMAIN, ZONE_TEXT.format(address=BIND.host))
        register("ns1", BIND, tmp_path / "bind")
        Expected(RESOLVER, f"www.{DOMAIN}", "192.0.2.1").wait()
        external = provider_ref("external")
        zone_class = {"provider": external, "controllerName": f"{external['name']}/controller"}
        zone = {"domainName": DOMAIN, "provider": external, "zoneClassRef": {"name": DOMAIN}}
        manifests = manifest("ZoneClass", "default", DOMAIN, zone_class), manifest("Zone", "default", DOMAIN, zone)
        cli.ok("apply", "-f", "-", stdin=to_yaml(*manifests))
        cli.ok("wait", "zones", "--for=condition=Accepted")
        assert "DS records" in cli.fails("zone", "move", ZONE, "--provider", "hosted", "--yes")
