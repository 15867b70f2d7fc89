"""A private DNS root with a signed zone, a secondary and validating resolvers."""

import asyncio
import random
import subprocess
import tempfile
import threading
from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import ExitStack, asynccontextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import dns.dnssec
import dns.exception
import dns.flags
import dns.rcode
import dns.update

from controllers.api.group import RECORD_SETS, ZONES
from dns_api.operations.read.store import dnssec_status
from lib.kube.config import connect
from lib.kube.errors import RetryableError
from tests.product.claim import ZONE, claim, zone_class
from tests.product.commands import run_cli
from tests.product.dnssec.signed import transfer
from tests.product.harness import Harness, Object
from tests.product.product import Product
from tests.server.client import DnsClient
from tests.support.name_servers import ThirdPartyServer
from tests.support.objects import zone
from tools.polling import poll_until

ROOT_SERVER, OURS, SECONDARY, VIA_OURS, VIA_SECONDARY = (DnsClient(f"198.51.100.{host}", 53) for host in range(1, 6))
DOMAIN, CHILD = "signed", "child.signed"
TTL_S, DATA_TTL_S = 3, 7
QUESTIONS = (
    ("www", "A"),
    ("www", "TXT"),
    ("x.wild", "A"),
    ("x.wild", "MX"),
    ("wild", "A"),
    ("missing", "A"),
    ("edit", "A"),
)


def run(*command: str | Path) -> str:
    result = subprocess.run(command, capture_output=True, text=True, check=False, timeout=300)
    assert result.returncode == 0, f"{command}: {result.stdout}{result.stderr}"
    return result.stdout


class Network:
    """A root server, a secondary and two validating resolvers, each of which can reach only one of the zones' servers."""

    def __init__(self, folder: Path, stack: ExitStack, product: Product, harness: Harness, unbound: str = "") -> None:
        self.folder, self.product, self.harness, self._stack = folder, product, harness, stack
        self.results: Counter[str] = Counter()
        self._running, self._done = threading.Lock(), threading.Event()
        self._states: set[str] = set()
        self.hints, self.anchor = folder / "hints", folder / "anchor"
        self.hints.write_text(f". 3600 NS root.\nroot. 3600 A {ROOT_SERVER.host}\n")
        cuts = "".join(
            f"{DOMAIN}. NS ns{n}.{DOMAIN}.\nns{n}.{DOMAIN}. A {each.host}\n" for n, each in enumerate((OURS, SECONDARY))
        )
        (folder / "root").write_text(
            f"$TTL 3600\n. SOA root. root. 1 60 60 600 {TTL_S}\n{self.hints.read_text()}{cuts}"
        )
        self._knot(ROOT_SERVER, f"- domain: .\n  file: {folder}/root\n  dnssec-signing: on\n")
        self._knot(SECONDARY, "".join(f"- domain: {name}\n  master: ours\n" for name in (DOMAIN, CHILD)))
        poll_until(lambda: bool(answers(ROOT_SERVER, ".", "DNSKEY")), "the root server", 60)
        ksk = next(key for key in ROOT_SERVER.query(".", "DNSKEY").answer[0] if key.flags == 257)
        self.anchor.write_text(f". IN DNSKEY {ksk}\n")
        for resolver, hidden in ((VIA_OURS, SECONDARY), (VIA_SECONDARY, OURS)):
            self._start(
                resolver,
                ["unbound", "-d"],
                f'server:\n interface: {resolver.host}\n username: ""\n chroot: ""\n pidfile: ""\n use-syslog: no\n'
                f" access-control: 0.0.0.0/0 allow\n root-hints: {self.hints}\n trust-anchor-file: {self.anchor}\n"
                f" do-not-query-address: {hidden.host}\n do-ip6: no\n harden-algo-downgrade: yes\n val-log-level: 2\n"
                f" log-servfail: yes\n val-sig-skew-min: 1\n val-sig-skew-max: 1\n val-max-restart: 0\n{unbound}",
            )

    def _knot(self, server: DnsClient, zones: str) -> None:
        knot = ThirdPartyServer("knot", self.folder / server.host, server.port, server.host)
        sections = (
            f"remote:\n- id: ours\n  address: {OURS.host}\nacl:\n- id: all\n  action: [notify, update, transfer]\n"
            f"template:\n- id: default\n  storage: {knot.folder}\n  acl: all\nzone:\n{zones}"
        )
        self._stack.enter_context(knot.running(knot.preamble() + sections))

    def _start(self, server: DnsClient, command: list[str], config: str) -> None:
        (path := self.folder / f"{server.host}.conf").write_text(config)
        self._stack.callback(self._stack.enter_context(subprocess.Popen([*command, "-c", path])).kill)

    async def configure(self, **policy: Any) -> None:
        servers = [{"name": f"ns{n}.{DOMAIN}", "addresses": [each.host]} for n, each in enumerate((OURS, SECONDARY))]
        await self.harness.apply(
            zone_class(
                nameServers=servers,
                soa={"ttl": TTL_S, "refresh": 2, "retry": 2},
                transfer={"allow": ["0.0.0.0/0"], "notify": [SECONDARY.host]},
                resolvers=[VIA_SECONDARY.host],
                dnssec={"enabled": True, "propagationDelay": 2, "parentCheckInterval": 1, **policy},
            )
        )

    async def create_zones(self) -> None:
        """Create both zones, and query them until the end of the test."""
        for name, domain in ((ZONE, DOMAIN), ("child", CHILD)):
            await self.harness.apply(zone(domain, name))
            for each in (claim(owner, "A", "192.0.2.1", ttl=DATA_TTL_S) for owner in ("www", "*.wild", "edit")):
                await self.harness.apply(each.manifest(name=f"{name}-{each.name}".removeprefix("zone-"), zone=name))
        await self.harness.publish(claim("child", "NS", f"ns0.{DOMAIN}", f"ns1.{DOMAIN}", ttl=5))
        await self.harness.until_all_programmed(RECORD_SETS, await self.harness.names(RECORD_SETS))
        # Unbound's retries are off so that they cannot hide a mistimed rollover. It needs them if a queried name appears.
        poll_until(
            lambda: all(answers(SECONDARY, each, "SOA") == answers(OURS, each, "SOA") for each in (DOMAIN, CHILD)),
            "Knot",
            60,
        )
        # The manager has used a resolver since the zones were empty. Let the NSEC records that it cached then expire.
        await asyncio.sleep(TTL_S + 1)
        (thread := threading.Thread(target=self._query)).start()
        self._stack.callback(thread.join)
        self._stack.callback(self._done.set)

    def _query(self) -> None:
        while not self._done.wait(0.05):
            owner, kind = random.choice(QUESTIONS)
            name = f"{owner}.{random.choice((DOMAIN, CHILD))}"
            self.results[resolve(VIA_SECONDARY, name, kind)] += 1
            if self._running.acquire(blocking=False):  # `dns-api up` contains the name server.
                self.results[resolve(VIA_OURS, name, kind)] += 1
                self._running.release()

    def restart(self) -> None:
        with self._running:
            self.product.kill()
            self.product.start()

    async def statuses(self) -> list[Object]:
        return [dnssec_status(await self.harness.find(ZONES, name) or {}) for name in (ZONE, "child")]

    async def settle(self, done: Callable[[Object], bool], *, kill: bool = False) -> list[Object]:
        """Edit the zone and act as a registry that scans for CDS. With `kill`, crash once in each state."""
        async with asyncio.timeout(240):
            while True:
                with suppress(RetryableError):
                    statuses = await self.statuses()
                    assert self.results.keys() <= {"secure", "insecure"}, statuses
                    state = str(
                        (statuses[0].get("phase"), [(key["tag"], key["state"]) for key in statuses[0].get("keys", ())])
                    )
                    if kill and state not in self._states:
                        self._states.add(state)
                        self.restart()
                        continue
                    if all(map(done, statuses)):
                        return statuses
                    if cds := OURS.query(DOMAIN, "CDS").answer:
                        set_ds(*(str(each) for each in cds[0] if each.algorithm))
                    await self.harness.apply(claim("edit", "A", f"192.0.2.{random.randrange(256)}", ttl=1).manifest())
                await asyncio.sleep(1)

    async def until_secure(self, old: list[Object], role: str = "", *, kill: bool = False) -> list[Object]:
        """Wait until both zones validate without the `old` keys of a role."""
        retired = [key for status in old for key in status["keys"] if key["role"] == role]
        new = await self.settle(
            lambda now: now.get("phase") == "Secure" and not any(key in retired for key in now["keys"]), kill=kill
        )
        poll_until(
            lambda: {resolve(each, f"www.{CHILD}", "A") for each in (VIA_OURS, VIA_SECONDARY)} == {"secure"},
            "validation",
            60,
        )
        return new

    async def cli(self, *args: str | Path) -> None:
        result = await run_cli(self.product, *args)
        assert result.code == 0, result.stdout + result.stderr

    def verify_transfer(self, server: DnsClient = OURS) -> None:
        transfer(replace(self.harness, server=server)).to_file(path := str(self.folder / "axfr"), relativize=False)
        run("ldns-verify-zone", path)
        run("kzonecheck", "--dnssec", "on", "-o", DOMAIN, path)

    def audit(self) -> None:
        for server in (OURS, SECONDARY):
            self.verify_transfer(server)
        probe = self.folder / "probe.json"
        run(
            "dnsviz",
            "probe",
            "-A",
            "-4",
            "-a",
            ".",
            "-x",
            f".:root.={ROOT_SERVER.host}",
            "-o",
            probe,
            f"x.wild.{CHILD}",
            CHILD,
        )
        report = run("dnsviz", "grok", "-r", probe)
        assert '"SECURE"' in report
        assert not any(word in report for word in ('"errors"', "BOGUS", "INSECURE")), run(
            "dnsviz", "grok", "-l", "warning", "-r", probe
        )
        report = run(
            "zonemaster-cli", "--hints", self.hints, "--no-ipv6", "--test", "dnssec", "--level", "INFO", "--raw", DOMAIN
        )
        assert "DS10_HAS_NSEC" in report, report
        assert not any(level in report.split() for level in ("ERROR", "CRITICAL")), report


def answers(server: DnsClient, name: str, kind: str) -> list[Any]:
    with suppress(OSError, dns.exception.Timeout):
        return server.query(name, kind, tcp=True).answer
    return []


def resolve(resolver: DnsClient, name: str, kind: str) -> str:
    try:
        reply = resolver.query(name, kind, flags=dns.flags.RD, want_dnssec=True)
    except dns.exception.Timeout:
        return f"timeout from {resolver.host} for {name} {kind}"
    if reply.rcode() not in (dns.rcode.NOERROR, dns.rcode.NXDOMAIN):
        return f"{reply.rcode().name} from {resolver.host} for {name} {kind}"
    return "secure" if reply.flags & dns.flags.AD else "insecure"


def set_ds(*records: str) -> None:
    update = dns.update.UpdateMessage(".")
    update.delete(DOMAIN, "DS")
    for each in records:
        update.add(DOMAIN, 5, "DS", each)
    assert ROOT_SERVER.send(update, tcp=True).rcode() == dns.rcode.NOERROR


@asynccontextmanager
async def run_network(*options: str, unbound: str = "") -> AsyncIterator[Network]:
    for server in (ROOT_SERVER, OURS, SECONDARY, VIA_OURS, VIA_SECONDARY):
        run("ip", "address", "replace", server.host, "dev", "lo")
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        product = Product(Path(folder), options=options)
        product.dns = OURS
        stack.callback(product.stop)
        product.start()
        async with connect(product.kubeconfig) as client:
            yield (started := Network(Path(folder), stack, product, Harness(client, OURS, "default", DOMAIN), unbound))
        assert product.logged_errors() == "", product.log.read_text()
        assert started.results.keys() <= {"secure", "insecure"}
