"""Faults in a private hierarchy behind a validating Unbound. `dns-api trace` must explain each, and its advice must work.

Knot serves the root `corp`, which only the "registrar" edits. dns-api hosts `one.corp` on two servers and signs it.
Below that are a Zone on another Knot, and a zone that dns-api knows only by its NS records. The servers need port 53,
so the module runs itself in a network namespace.
"""

import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import dns.exception
import dns.flags
import dns.query
import dns.update
import pytest

from server.credential import JOIN_VARIABLE
from tests.controllers.providers.rfc2136.servers import ALGORITHM, KEY, KEY_NAME, SECRET
from tests.dns_api.cli.command import Cli
from tests.interop.daemons import start, start_knot
from tests.interop.signed_network import answers, run
from tests.product.product import ENTRY, ROOT, Product
from tests.server.client import DnsClient
from tests.support.objects import PROVIDER, manifest, to_yaml
from tools.polling import poll_until

TOP, KNOT, OURS, SECOND, RESOLVER, OTHER, NOBODY = (DnsClient(f"127.0.1.{host}", 53) for host in range(1, 8))
ZONE, ON_KNOT, FOREIGN, PLAIN = "one.corp", "knot.one.corp", "other.one.corp", "plain.one.corp"
WRONG_DS = f"12345 13 2 {'AB' * 32}"
ADDRESS = "192.0.2.80"
WAIT_S = 40


class Site:
    """The hierarchy, and the things that its people can do."""

    def __init__(self, stack: ExitStack, folder: Path) -> None:
        self._stack, self._folder = stack, folder
        self._second: subprocess.Popen[bytes] | None = None
        for name, server, domain in (("top", TOP, "corp"), ("knot", KNOT, ON_KNOT), ("other", OTHER, FOREIGN)):
            start_knot(stack, folder / name, server, domain)
        self._unbound = stack.enter_context(ExitStack())
        self.restart_unbound()
        self.start_product("first")
        stack.callback(self._stop_second)

    def restart_unbound(self) -> None:
        """Empty its caches, which keep a failed validation for a minute."""
        self._unbound.close()
        key = next(each for each in answers(TOP, "corp", "DNSKEY")[0] if each.flags == 257)
        config = (
            f'server:\n interface: {RESOLVER.host}\n username: ""\n chroot: ""\n pidfile: ""\n use-syslog: no\n verbosity: 0\n'
            f' trust-anchor: "corp. IN DNSKEY {key}"\n do-not-query-localhost: no\n do-ip6: no\n'
            " val-bogus-ttl: 1\n cache-max-ttl: 1\n cache-max-negative-ttl: 1\n infra-host-ttl: 1\n aggressive-nsec: no\n"
            f'stub-zone:\n name: "corp."\n stub-addr: {TOP.host}\n'
        )
        start(self._unbound, self._folder, config, "unbound", "-d")
        poll_until(lambda: RESOLVER.host in run("ss", "-uln"), "Unbound to start", WAIT_S)

    def start_product(self, name: str) -> None:
        (folder := self._folder / name).mkdir()
        self.product = Product(folder, options=["--console", "off", "--health-check-networks", "127.0.0.0/8"])
        self.product.dns = OURS
        self._stack.callback(self.product.stop)
        self.product.start()
        (resolv_conf := folder / "resolv.conf").write_text(f"nameserver {RESOLVER.host}\n")
        environment = {"KUBECONFIG": str(self.product.kubeconfig), "DNS_API_RESOLV_CONF": str(resolv_conf)}
        self.cli = Cli({**environment, "HOME": str(folder)})

    def run(self, *commands: str) -> None:
        """Run commands as a person would, who agrees to each plan and starts the name server that one prints."""
        for command in commands:
            output = self.cli.ok(*shlex.split(command.removeprefix("dns-api ")), stdin="y\n")
            if printed := re.search(f"{JOIN_VARIABLE}=(\\S+) dns-api (.*)", output):
                self._stop_second()
                arguments = [*ENTRY, *printed[2].split(), "--cache-dir", str(self._folder / "cache")]
                self._second = subprocess.Popen(arguments, cwd=ROOT, env=os.environ | {JOIN_VARIABLE: printed[1]})
                poll_until(lambda: self.cli.ok("name-server", "list").count("Ready") == 2, "the second server", WAIT_S)

    def _stop_second(self) -> None:
        if self._second is not None:
            self._second.kill()
            self._second.wait()

    def register(self, name: str, kind: str, *values: str) -> None:
        """Replace a record set in the root, as a registrar does."""
        update = dns.update.UpdateMessage("corp", keyring=KEY)
        update.delete(f"{name}.", kind)
        for each in values:
            update.add(f"{name}.", 2, kind, each)
        assert not dns.query.tcp(update, TOP.host, 10).rcode()

    def build(self) -> None:
        (key := self._folder / "key").write_text(f'key "{KEY_NAME}" {{ algorithm {ALGORITHM}; secret "{SECRET}"; }};\n')
        dnssec = {"enabled": True, "propagationDelay": 1, "parentCheckInterval": 1, "parentServers": [TOP.host]}
        servers = [{"name": f"ns1.{ZONE}", "addresses": [OURS.host]}]
        parameters = {"nameServers": servers, "soa": {"ttl": 2}, "negativeTTL": 2, "dnssec": dnssec}
        spec = {"provider": PROVIDER, "controllerName": f"{PROVIDER['name']}/controller", "parameters": parameters}
        self.cli.ok("apply", "-f", "-", stdin=to_yaml(manifest("ZoneClass", "signed", spec)))
        self.run(
            f"zone create {ZONE} --zone-class signed",
            f"name-server add ns2.{ZONE}={SECOND.host} --update-zones",
            f"zone create {PLAIN} --name-server ns1.{ZONE} --no-delegate",
            f"zone create {ON_KNOT} --provider rfc2136 --primary {KNOT.host} --tsig-keys {key} --no-delegate",
            f"record set www.{ZONE} A {ADDRESS}",
            f"record set www.{PLAIN} A {ADDRESS}",
            f"record set app.{ON_KNOT} A {ADDRESS}",
        )
        for domain, server in ((ON_KNOT, KNOT), (FOREIGN, OTHER)):
            self.run(
                f"record set ns1.{domain} A {server.host} --zone {ZONE}",
                f"record set {domain} NS ns1.{domain}. --zone {ZONE}",
            )
        self.register(ZONE, "NS", f"ns1.{ZONE}.", f"ns2.{ZONE}.")
        self.register(f"ns1.{ZONE}", "A", OURS.host)
        self.register(f"ns2.{ZONE}", "A", SECOND.host)

        def read_ds() -> list[str]:
            return list(self.cli.object("zone", ZONE)["status"]["provider"]["data"]["dnssec"].get("ds", ()))

        poll_until(lambda: bool(read_ds()), "the DS record", WAIT_S)
        self.register(ZONE, "DS", *read_ds())

    def trace(self, name: str) -> Any:
        return json.loads(self.cli.run("trace", name, "-o", "json").stdout)

    def resolves(self, name: str, kind: str) -> bool:
        try:
            reply = RESOLVER.query(name, kind, flags=dns.flags.RD)
        except dns.exception.Timeout, OSError:
            return False
        return any(each.rdtype.name == kind for each in reply.answer)

    def assert_silent(self, name: str, kind: str = "A") -> None:
        poll_until(lambda: self.resolves(name, kind), f"Unbound to resolve {name}", WAIT_S)
        try:
            poll_until(lambda: self.trace(name)["status"] == "ok", f"a clean trace of {name}", 15)
        finally:
            print("  after:", self.trace(name)["conclusion"])


def commands_in(advice: str) -> list[str]:
    return re.findall(r"`(dns-api [^`]+)`", advice)


def run_first(value: str = ADDRESS) -> Callable[[Site, str], None]:
    """Follow the first alternative of the advice, with `value` for what only the owner knows."""

    def repair(site: Site, advice: str) -> None:
        first, *_ = re.split(r"`[,;] or ", advice)
        commands = commands_in(first if first == advice else f"{first}`")
        assert commands
        site.run(*(re.sub(r"\b(ADDRESS|VALUE)\b|<value>", shlex.quote(value), each) for each in commands))

    return repair


run_with_address = run_first()


def run_last(site: Site, advice: str) -> None:
    site.run(commands_in(advice)[-1])


def register_ds(site: Site, advice: str) -> None:
    site.register(ZONE, "DS", re.findall(r"at the registrar or in corp, set it to (.*)\.$", advice)[0])


def register_servers(site: Site, advice: str) -> None:
    servers = re.findall(r"(ns\d\.\S+) \(([\d.]+)\)", advice.partition("at the registrar")[2])
    site.register(ZONE, "NS", *(f"{name}." for name, _ in servers))
    for name, address in servers:
        site.register(name, "A", address)


def apply_doubled_name(site: Site) -> None:
    spec = {"zoneRef": {"name": ZONE}, "provider": PROVIDER, "type": "A", "name": f"twice.{ZONE}", "ttl": 60}
    site.cli.ok(
        "apply", "-f", "-", stdin=to_yaml(manifest("RecordSet", "twice", spec | {"a": {"addresses": [ADDRESS]}}))
    )
    site.run("wait recordset/twice")


def add_hidden_record(site: Site) -> None:
    assert site.cli.run("record", "set", "k.knot", "A", ADDRESS, "--zone", ZONE).code == 3


def delegate_elsewhere(site: Site) -> None:
    site.register("old.corp", "A", OTHER.host)
    site.register(ZONE, "NS", "old.corp.")


def restore_elsewhere(site: Site) -> None:
    backup = site.product.data_dir.parent / "backup"
    site.run(f"backup {backup}")
    site.product.stop()
    site.start_product("restored")
    assert f"name server ns2.{ZONE} is locked out" in site.cli.run("restore", str(backup)).stderr
    site.run(f"record set www.{ZONE} A 192.0.2.81")
    for command in (("doctor",), ("verify", ZONE)):
        result = site.cli.run(*command)
        print(result.stdout)
        assert result.code == 1
        assert f"serves stale data for {ZONE}" in result.stdout


@dataclass(frozen=True)
class Fault:
    """A fault at `name`, which is relative to the hosted zone.

    Attributes:
        seed: The commands or the function that cause it.
        cause: A pattern for the conclusion.
        owner: A pattern for the owner.
        breaks: Whether Unbound stops resolving the name. Other faults affect only some clients.
        status: The status of the trace. The conclusion of a warning has no advice, so its step is checked instead.
    """

    title: str
    name: str
    seed: Sequence[str] | Callable[[Site], None]
    cause: str
    owner: str
    repair: Callable[[Site, str], None] = run_with_address
    kind: str = "A"
    breaks: bool = True
    status: str = "problem"


def record(text: str) -> str:
    return f"record set {text} --zone {ZONE}"


FAULTS = (
    Fault(
        "dangling CNAME", "a", [record(f"a CNAME gone.{ZONE}.")], "gone.one.corp, which does not exist", "default/a-"
    ),
    Fault(
        "dangling CNAME to another provider",
        "b",
        [record(f"b CNAME gone.{ON_KNOT}.")],
        "gone.knot.* not exist",
        "default/b-",
    ),
    Fault(
        "dangling CNAME to another operator",
        "c",
        [record(f"*.c A {ADDRESS}"), record("x.c CNAME gone.corp."), record(f"c CNAME x.c.{ZONE}.")],
        "x.c.one.corp points to gone.corp, which does not exist",
        "default/x",
    ),
    Fault(
        "CNAME to a name without addresses",
        "d",
        [record("text TXT hello"), record(f"d CNAME text.{ZONE}.")],
        "has no A or AAAA",
        "default/d-",
    ),
    Fault(
        "loop across providers",
        "e",
        [record(f"e CNAME e.{ON_KNOT}."), f"record set e.{ON_KNOT} CNAME e.{ZONE}."],
        "makes a loop",
        "default/e",
    ),
    Fault(
        "long chain",
        "f0",
        [*(record(f"f{step} CNAME f{step + 1}.{ZONE}.") for step in range(13)), record(f"f13 A {ADDRESS}")],
        "longer than the 11 steps",
        "default/f11",
    ),
    Fault(
        "MX to a CNAME",
        "g",
        [record(f"mx CNAME www.{ZONE}."), record(f"g MX 10 mx.{ZONE}.")],
        "is a CNAME",
        "default/g-",
        kind="MX",
        breaks=False,
    ),
    Fault(
        "MX to nothing",
        "h",
        [record(f"h MX 10 mail.{ZONE}.")],
        "mail.one.corp, which does not exist",
        "default/h-",
        kind="MX",
        breaks=False,
    ),
    Fault(
        "SRV to nothing",
        "_sip._tcp",
        [record(f"_sip._tcp SRV '0 5 5060 sip.{FOREIGN}.' '0 5 5060 www.{ZONE}.'")],
        "sip.other.one.corp, which does not exist",
        "default/.*sip",
        kind="SRV",
        breaks=False,
    ),
    Fault(
        "alias to nothing",
        "i",
        [record(f"i ALIAS lb.{ZONE}. --no-wait")],
        "alias.* lb.one.corp, which does not exist",
        "default/i-",
    ),
    Fault("disabled record", "j", [record(f"j A {ADDRESS}"), record("j A --disable")], "is disabled", "default/j-"),
    Fault("zone name twice", "twice", apply_doubled_name, "relative to its zone", "default/twice"),
    Fault(
        "record below a delegation",
        "k.knot",
        add_hidden_record,
        "knot.one.corp answers for that name",
        "default/k",
    ),
    Fault(
        "hidden wildcard",
        "l.apps",
        [record(f"*.apps A {ADDRESS}"), record("_acme.l.apps TXT token")],
        "a closer name exists",
        "Zone default/one",
    ),
    Fault(
        "failing health check",
        "m",
        [record("m A 127.0.0.9 --health-check 'tcp://:9 interval=5'")],
        "fails its health check",
        "default/m-",
        breaks=False,
    ),
    Fault(
        "SPF",
        "n",
        [record("n TXT 'v=spf1 ip4:192.0.2.300 -all'")],
        "192.0.2.300",
        "default/n-",
        run_first("v=spf1 -all"),
        "TXT",
        False,
    ),
    Fault(
        "DMARC",
        "_dmarc",
        [record("_dmarc TXT 'v=DMARC1; p=rejct'")],
        "DMARC.*rejct",
        "dmarc",
        run_first("v=DMARC1; p=reject"),
        "TXT",
        False,
    ),
    Fault(
        "CAA",
        "o",
        [record("o CAA 0 issue https://ca.example")],
        "in o.one.corp CAA",
        "default/o-",
        run_first("0 issue ca.example"),
        "CAA",
        False,
    ),
    Fault(
        "missing glue", "app.knot", [f"record delete ns1.knot A --zone {ZONE}"], r"no address \(glue\)", "default/knot"
    ),
    Fault(
        "old glue", "app.knot", [record(f"ns1.knot A {NOBODY.host}")], f"{NOBODY.host}.* does not answer", "default/ns1"
    ),
    Fault(
        "delegation to other servers",
        "app.knot",
        [record(f"knot NS ns1.{FOREIGN}.")],
        "but the name servers of",
        "default/knot",
    ),
    Fault(
        "lame server of another operator",
        "www.other",
        [record(f"other NS ns1.{FOREIGN}. ns1.corp.")],
        r"ns1.corp.* does not serve other.one.corp",
        "default/other",
        run_last,
        breaks=False,
    ),
    Fault(
        "DS of another key",
        "app.knot",
        [record(f"knot DS {WRONG_DS}")],
        "no DS record .* matches a key",
        "default/knot",
        run_last,
    ),
    Fault("DS of an unsigned zone", "www.plain", [record(f"plain DS {WRONG_DS}")], "is not signed", "default/plain"),
    Fault(
        "no delegation", "app.knot", [f"record delete knot NS --zone {ZONE}"], "does not delegate", "Zone default/one"
    ),
    Fault(
        "old DS at the registrar",
        "www",
        lambda site: site.register(ZONE, "DS", WRONG_DS),
        "no DS record in corp",
        "operator of corp",
        register_ds,
    ),
    Fault(
        "old servers at the registrar",
        "www",
        delegate_elsewhere,
        "delegates one.corp to old.corp",
        "operator of corp",
        register_servers,
    ),
    Fault(
        "dead name server",
        "www",
        [f"zone set {ZONE} --add --name-server ns3.{ZONE}={NOBODY.host}"],
        "ns3.* does not answer",
        "Zone default/one",
        breaks=False,
        status="warning",
    ),
    Fault(
        "server that a restore locked out",
        "www",
        restore_elsewhere,
        "ns2.* serves stale data",
        "Zone default/one",
        breaks=False,
    ),
)
HEALTHY_NAMES = (f"www.{ZONE}", f"www.{PLAIN}", f"app.{ON_KNOT}", f"www.{FOREIGN}", "www.corp")


class TestOutsideNamespace:
    __test__ = "DNS_API_HOST_ADDRESS" not in os.environ

    def test_all(self) -> None:
        subprocess.run([ROOT / "tools/with-netns", sys.executable, "-m", "pytest", "-s", __file__], check=True)


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    with ExitStack() as stack:
        built = Site(stack, tmp_path_factory.mktemp("site"))
        built.build()
        yield built


class TestInNamespace:
    __test__ = not TestOutsideNamespace.__test__

    def test_silent_before(self, site: Site) -> None:
        for name in HEALTHY_NAMES:
            site.assert_silent(name)
        print(site.cli.ok("trace", f"app.{ON_KNOT}"))
        report = json.loads(site.cli.ok("doctor", "-o", "json"))
        assert [each for each in report["findings"] if each["check"] == "servers" and each["result"] != "ok"] == []

    @pytest.mark.parametrize("fault", FAULTS, ids=lambda each: each.title)
    def test_fault_is_explained_and_repaired(self, site: Site, fault: Fault) -> None:
        name = f"{fault.name}.{ZONE}"
        if callable(fault.seed):
            fault.seed(site)
        else:
            site.run(*fault.seed)
        if fault.breaks:
            poll_until(lambda: not site.resolves(name, fault.kind), "Unbound to fail", WAIT_S)
        try:
            poll_until(lambda: bool(re.search(fault.cause, site.trace(name)["conclusion"])), "the cause", 20)
        finally:
            trace = site.trace(name)
            print(f"\n{fault.title}: {trace['conclusion']}")
        assert trace["status"] == fault.status
        advice = trace["conclusion"]
        if fault.status == "warning":
            step = next(each for each in trace["paths"][0]["steps"] if each["status"] == "warning")
            advice = f"(owner: {step['owner']}); {step['fix']}"
        assert re.search(rf"\(owner: [^)]*{fault.owner}", advice)

        fault.repair(site, advice)
        site.restart_unbound()
        site.assert_silent(name, fault.kind)

    def test_silent_after(self, site: Site) -> None:
        self.test_silent_before(site)
        site.cli.ok("verify", ZONE)
