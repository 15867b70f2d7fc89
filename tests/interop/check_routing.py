"""Failover between nginx servers and weights in a signed zone, as validating Unbound and a Knot secondary see them.

The servers need port 53, so the module runs itself in a network namespace.
"""

import asyncio
import itertools
import os
import socket
import subprocess
import sys
import time
from collections import Counter
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import dns.flags
import pytest

from controllers.api.group import RECORD_SETS
from tests.interop.signed_network import DOMAIN, OURS, SECONDARY, VIA_OURS, VIA_SECONDARY, Network, run_network
from tests.product.claim import claim
from tests.product.harness import routed
from tests.product.product import ROOT
from tests.server.client import DnsClient
from tools.polling import poll_until

BLUE, GREEN, BACKUP, DENIED = "127.0.0.11", "127.0.0.12", "127.0.0.13", "127.0.1.1"
PORT, TTL_S, THRESHOLD = 8080, 1, 3
CHECK = {
    "protocol": "HTTP",
    "port": PORT,
    "intervalSeconds": 1,
    "failureThreshold": THRESHOLD,
    "successThreshold": THRESHOLD,
}
# Unbound keeps an answer for up to a second beyond its TTL. The rest is for signing and the zone transfer.
LIMIT_S = THRESHOLD + TTL_S + 3
QUERIES = 2000
_labels = itertools.count()


class Nginx:
    """One nginx process for each address."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.running: dict[str, subprocess.Popen[bytes]] = {}

    def start(self, *addresses: str) -> None:
        for address in addresses:
            (config := self._folder / address).write_text(
                f"daemon off; master_process off; pid {config}.pid; events {{}}\n"
                f"http {{ access_log off; server {{ listen {address}:{PORT}; return 200; }} }}\n"
            )
            self.running[address] = subprocess.Popen(["nginx", "-e", "stderr", "-c", config])

    def stop(self, *addresses: str) -> None:
        for address in addresses:
            with self.running.pop(address) as process:
                process.kill()


def lookup(server: DnsClient, owner: str) -> set[str]:
    """Return the addresses. Fail on a negative answer, or one that a resolver did not validate."""
    reply = server.query(f"{owner}.{DOMAIN}", "A", flags=dns.flags.RD, want_dnssec=True)
    assert reply.flags & (dns.flags.AD | dns.flags.AA), reply
    assert reply.answer, reply
    return {each.to_text() for each in reply.answer[0]}


def views() -> list[set[str]]:
    return [lookup(each, "app") for each in (OURS, SECONDARY, VIA_OURS, VIA_SECONDARY)]


def expect(*addresses: str) -> None:
    poll_until(lambda: all(each == set(addresses) for each in views()), str(addresses), LIMIT_S)


def hold(seconds: float, *addresses: str) -> None:
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        assert all(each == set(addresses) for each in views())
        time.sleep(0.1)


def measure_share() -> float:
    """Return the percentage of BLUE. New names under a wildcard bypass the resolver's cache."""
    counts = Counter(tuple(lookup(VIA_OURS, f"n{next(_labels)}.split")) for _ in range(QUERIES))
    assert counts.keys() == {(BLUE,), (GREEN,)}
    return 100 * counts[BLUE,] / QUERIES


@pytest.fixture
def nginx(tmp_path: Path) -> Iterator[Nginx]:
    yield (servers := Nginx(tmp_path))
    servers.stop(*servers.running)


@pytest.fixture
async def network() -> AsyncIterator[Network]:
    # With aggressive NSEC caching, Unbound would answer all names under a wildcard from one response.
    async with run_network("--health-check-networks", "127.0.0.0/24", unbound=" aggressive-nsec: no\n") as started:
        await started.configure()
        yield started


class TestOutsideNamespace:
    __test__ = "DNS_API_HOST_ADDRESS" not in os.environ

    def test_all(self) -> None:
        subprocess.run(
            [ROOT / "tools/with-netns", sys.executable, "-m", "pytest", "--timeout=900", __file__], check=True
        )


class TestInNamespace:
    __test__ = not TestOutsideNamespace.__test__

    async def test_failover(self, network: Network, nginx: Nginx) -> None:
        harness = network.harness
        nginx.start(BLUE, GREEN, BACKUP)
        app, denied = claim("app", "A", BLUE, GREEN, ttl=TTL_S), claim("denied", "A", DENIED)
        with socket.create_server((DENIED, PORT)) as listener:
            await harness.apply(routed(app.manifest(), healthCheck=CHECK, backup=[BACKUP]))
            await harness.apply(routed(denied.manifest(), healthCheck=CHECK))
            await network.create_zones()
            await network.until_secure([])
            await harness.until_condition(RECORD_SETS, denied.name, "Healthy", "Unknown", "HealthCheckDenied")
            listener.setblocking(False)
            with pytest.raises(BlockingIOError):
                listener.accept()
        poll_until(lambda: VIA_OURS.query(f"app.{DOMAIN}", "A", flags=dns.flags.RD).answer != [], "Unbound", 10)
        expect(BLUE, GREEN)

        for _ in range(4):
            nginx.stop(BLUE)
            hold(1.2, BLUE, GREEN)
            nginx.start(BLUE)
            hold(1.5, BLUE, GREEN)

        nginx.stop(BLUE)
        expect(GREEN)
        nginx.stop(GREEN)
        expect(BACKUP)
        network.restart()
        hold(LIMIT_S, BACKUP)
        nginx.stop(BACKUP)
        hold(LIMIT_S, BACKUP)
        nginx.start(BLUE)
        expect(BLUE)

    @pytest.mark.parametrize("role", ["ZSK", "KSK"])
    async def test_weights_during_a_key_rollover(self, network: Network, role: str) -> None:
        members = [{"id": "blue", "value": BLUE, "weight": 80}, {"id": "green", "value": GREEN, "weight": 20}]
        await network.harness.apply(routed(claim("*.split", "A", BLUE, GREEN).manifest(), weighted=members))
        await network.create_zones()
        statuses = await network.until_secure([])
        assert measure_share() == pytest.approx(80, abs=3)
        assert lookup(SECONDARY, "x.split") == {BLUE, GREEN}

        await network.cli("dnssec", "rollover", DOMAIN, "--key", role)
        rollover = asyncio.create_task(network.until_secure(statuses[:1], role))
        shares: list[float] = []
        while not rollover.done():
            shares.append(await asyncio.to_thread(measure_share))
        await rollover
        assert sum(shares) / len(shares) == pytest.approx(80, abs=3)
