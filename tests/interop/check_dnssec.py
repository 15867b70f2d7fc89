"""Signed zones, as Unbound, Knot, ldns, dnsviz and Zonemaster see them under a private root.

The servers need port 53, so the module runs itself in a network namespace.
"""

from __future__ import annotations

import asyncio
import os
import random
import shutil
import subprocess
import sys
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
import pytest

from controllers.api.group import HOSTED_ZONES, RECORD_SETS, SECRETS, ZONE_CLASSES, ZONES
from kube.config import connect
from kube.errors import RetryableError
from operations.read.store import dnssec_status
from tests.product.claim import ZONE, claim, zone_class
from tests.product.dnssec.signed import transfer, until_phase, until_status
from tests.product.harness import Harness, Object
from tests.product.product import ROOT, Product
from tests.product.test_guard import until_blocked
from tests.product.test_restore import run_cli
from tests.server.client import DnsClient
from tests.support.name_servers import ThirdPartyServer
from tests.support.objects import PROVIDER, manifest, zone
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


@pytest.fixture
async def network() -> AsyncIterator[Network]:
    async with run_network() as started:
        yield started


class TestOutsideNamespace:
    __test__ = "DNS_API_HOST_ADDRESS" not in os.environ

    def test_all(self) -> None:
        subprocess.run(
            [ROOT / "tools/with-netns", sys.executable, "-m", "pytest", "--timeout=900", __file__], check=True
        )


class TestInNamespace:
    __test__ = not TestOutsideNamespace.__test__

    async def test_life_cycle_with_a_crash_in_each_state(self, network: Network) -> None:
        await network.configure(enabled=False)
        await network.create_zones()
        await network.configure()
        statuses = await network.until_secure([], kill=True)
        for role in ("ZSK", "KSK"):
            for domain in (DOMAIN, CHILD):
                await network.cli("dnssec", "rollover", domain, "--key", role)
            statuses = await network.until_secure(statuses, role, kill=True)
        await network.configure(algorithm="ED25519", nsec3=True)
        await network.until_secure(statuses, "KSK", kill=True)
        await network.configure(enabled=False)
        await network.settle(lambda status: not status, kill=True)
        await asyncio.sleep(DATA_TTL_S)
        assert not OURS.query(DOMAIN, "DNSKEY").answer
        assert not (await network.harness.client.list(SECRETS)).items

    @pytest.mark.parametrize("policy", [{}, {"nsec3": True, "algorithm": "ED25519"}], ids=["nsec", "nsec3"])
    async def test_random_edits(self, network: Network, policy: Object) -> None:
        harness, rng, present = network.harness, random.Random(len(policy)), set[str]()
        await network.configure(**policy)
        await network.create_zones()
        await network.until_secure([])
        bodies: list[Object] = [
            {"type": "A", "options": {"alias": {"dnsName": "root"}}},
            {"type": "TXT", "txt": {"values": ["b", "A" * 300]}},
            {"type": "SRV", "rdata": ["0 0 1 B.Test.", "0 0 1 a.test."]},
            {"type": "HTTPS", "rdata": ["1 Upper.Test."]},
            {"type": "TYPE65280", "rdata": [r"\# 1 41"]},
            {"type": "NS", "ns": {"nameServers": ["ns.test"]}},
        ]
        collision = dns.dnssec.nsec3_hash(f"www.{DOMAIN}", None, 0, 1).lower()
        await harness.publish(claim(collision, "CNAME", "target.test"))
        assert resolve(VIA_OURS, f"{collision}.{DOMAIN}", "CNAME") == "secure"
        await harness.delete(RECORD_SETS, f"{collision}-cname")
        await harness.until_deleted(RECORD_SETS, f"{collision}-cname")
        for _ in range(100):
            body, owner = rng.choice(bodies), ".".join(rng.choices(("a", "a-b", "b"), k=rng.randint(1, 3)))
            owner = f"*.{owner}" if body["type"] != "NS" and rng.random() < 0.3 else owner
            if present and rng.random() < 0.35:
                present.remove(name := rng.choice(sorted(present)))
                await harness.delete(RECORD_SETS, name)
                await harness.until_deleted(RECORD_SETS, name)
            else:
                present.add(name := claim(owner, body["type"]).name)
                spec = {
                    "zoneRef": {"name": ZONE},
                    "provider": PROVIDER,
                    "name": owner,
                    "ttl": rng.randint(1, 9),
                    **body,
                }
                await harness.apply(manifest("RecordSet", name, spec))
                await harness.until_programmed(RECORD_SETS, name)
            network.verify_transfer()
        before = (await harness.until_exists(HOSTED_ZONES, ZONE, bool))["spec"]
        network.restart()
        network.audit()
        await asyncio.sleep(1)
        assert (await harness.until_exists(HOSTED_ZONES, ZONE, bool))["spec"]["digest"] == before["digest"]

    @pytest.mark.parametrize("algorithm", ["RSASHA256", "ECDSAP256SHA256"])
    async def test_import_and_refresh_without_a_zone_class(self, network: Network, algorithm: str) -> None:
        generate = ("dnssec-keygen", "-K", network.folder, "-a", algorithm)
        files = [network.folder / f"{run(*generate, *flags, DOMAIN).strip()}.key" for flags in (("-f", "KSK"), ())]
        set_ds(ds := run("dnssec-dsfromkey", files[0]).split(" DS ")[1].strip())
        await network.cli("dnssec", "import", *files)
        await network.configure(signatureValidity=20)
        await network.create_zones()
        assert (await network.until_secure([]))[0]["ds"] == [ds]
        await network.harness.delete(ZONE_CLASSES, "class")
        await asyncio.sleep(25)
        network.verify_transfer(SECONDARY)

    async def test_refresh_while_the_change_guard_blocks(self, network: Network) -> None:
        harness = network.harness
        await network.configure(signatureValidity=20)
        await network.create_zones()
        await network.until_secure([])
        guard = {"spec": {"changeGuard": {"maxPercent": 1, "minRecords": 1}}}
        await harness.client.patch_merge(ZONE_CLASSES, guard, namespace=harness.namespace, name="class")
        await harness.until_condition(ZONE_CLASSES, "class", "Accepted", "True", "Accepted")
        for name in ("www-a", "edit-a"):
            await harness.delete(RECORD_SETS, name)
        await until_blocked(harness, "would be deleted")
        network.restart()
        await asyncio.sleep(25)
        assert harness.answer("edit", "A")
        network.verify_transfer(SECONDARY)

    async def test_backup_from_before_a_rollover_in_an_empty_installation(self, network: Network) -> None:
        product, old, new = network.product, network.folder / "old", network.folder / "new"

        async def publish_ds(previous: object) -> object:
            ds = (await until_status(network.harness, lambda now: now.get("ds") and now["ds"] != previous))["ds"]
            set_ds(*ds)
            await until_phase(network.harness, "Secure")
            return ds

        await network.configure()
        await network.harness.apply(zone(DOMAIN))
        ds = await publish_ds(None)
        await network.cli("backup", old)
        await network.cli("dnssec", "rollover", DOMAIN, "--key", "ksk")
        ds = await publish_ds(ds)
        await network.cli("backup", new)
        product.stop()
        shutil.rmtree(product.data_dir)
        product.start()
        assert "can fail DNSSEC validation" in (await run_cli(product, "restore", old)).stderr
        async with connect(product.kubeconfig) as client:
            harness = replace(network.harness, client=client)
            await harness.until_condition(ZONES, ZONE, "Programmed", "False", "ExternalResourceMismatch")
            assert "Restore a backup" in (await run_cli(product, "doctor", "-o", "json")).stdout
            await network.cli("restore", new)
            assert (await until_phase(harness, "Secure"))["ds"] == ds
        network.verify_transfer()

    async def test_older_backup_and_lost_keys(self, network: Network) -> None:
        harness, old, new = network.harness, network.folder / "old", network.folder / "new"
        await network.configure()
        await network.create_zones()
        statuses = await network.until_secure([])
        await network.cli("backup", old)
        await network.cli("dnssec", "rollover", CHILD, "--key", "ksk")
        statuses = await network.until_secure(statuses[1:], "KSK")
        await network.cli("backup", new)
        namespace, name = statuses[1]["secret"].split("/")
        await harness.client.delete(SECRETS, namespace=namespace, name=name)
        await network.cli("restore", old)
        await until_status(
            harness, lambda status: status["phase"] == "Error" and "ZSK" not in status["nextAction"], "child"
        )
        assert "no usable private key" in (await run_cli(network.product, "doctor", "-o", "json")).stdout
        await network.cli("restore", new)
        assert (await until_phase(harness, "Secure", "child"))["ds"] == statuses[1]["ds"]
        await harness.client.delete(SECRETS, namespace=namespace, name=name)
        await until_phase(harness, "Error", "child")
        await network.cli("dnssec", "reset", CHILD)
        await network.until_secure(statuses[1:], "KSK")

    async def test_other_features_and_restore_into_an_empty_installation(self, network: Network) -> None:
        harness, product, backup = network.harness, network.product, network.folder / "backup"
        await network.configure()
        for each in (zone(CHILD, "child"), zone(DOMAIN)):
            await harness.apply(each)
        held = await until_phase(harness, "Error")
        assert (held["ds"], CHILD in held["nextAction"]) == ([], True)
        assert f"does not delegate {CHILD}" in (await run_cli(product, "doctor", "-o", "json")).stdout
        await harness.publish(claim("child", "NS", f"ns0.{DOMAIN}", f"ns1.{DOMAIN}", ttl=TTL_S))
        before = await network.settle(lambda status: status["phase"] == "Secure")
        spec = {
            "zoneRef": {"name": ZONE},
            "provider": PROVIDER,
            "name": "@",
            "type": "CDS",
            "ttl": 1,
            "rdata": ["0 0 0 00"],
        }
        await harness.apply(manifest("RecordSet", "cds", spec))
        await harness.until_condition(RECORD_SETS, "cds", "Programmed", "False", "ProviderInvalidRequest")
        await harness.delete(RECORD_SETS, "cds")
        await harness.until_deleted(RECORD_SETS, "cds")
        (key := network.folder / "tsig").write_text(
            (await run_cli(product, "key", "create", "k", "--zone", ZONE)).stdout
        )
        (script := network.folder / "update").write_text(
            f"server {OURS.host}\nzone {DOMAIN}\nadd new.{DOMAIN} 1 TXT x\nsend\n"
        )
        for command in (("zone", "export", "--zone", ZONE), ("verify", ZONE)):
            await network.cli(*command)
        run("nsupdate", "-k", key, script)
        poll_until(lambda: bool(answers(OURS, f"new.{DOMAIN}", "RRSIG")), "the dynamic update", 60)
        await network.cli("backup", backup)
        product.stop()
        shutil.rmtree(product.data_dir)
        product.start()
        await network.cli("restore", backup)
        network.verify_transfer()
        async with connect(product.kubeconfig) as client:
            network.harness = replace(harness, client=client)
            await network.harness.publish(claim("later", "A", "192.0.2.1"))
            after = await network.settle(lambda status: status.get("phase") == "Secure")
        assert [each["keys"] for each in after] == [each["keys"] for each in before]
        network.verify_transfer()
