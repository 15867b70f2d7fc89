"""Time to probe 500 record sets of an external zone on three name servers, within the per-server rate limit."""

import asyncio
import tempfile
import time
from collections import defaultdict
from collections.abc import Hashable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Final, override

import dns.message
import dns.rdatatype

from bench.dns_zone import ORIGIN, address, write_zone
from bench.name_server import BIND, DNS_API, KNOT, NSD, run_server
from bench.report import Measurement
from controllers.probe.address import Address
from controllers.probe.answer import Answer, ProbeRecord, Question, build_question
from controllers.probe.client import QUERIES_PER_S, NetworkDnsClient
from controllers.probe.prober import ProbePlan, Prober
from controllers.probe.round import ProbeRound
from lib.base.ratelimit import KeyedRateLimiter, RateLimitPolicy
from lib.zonemodel.name import Fqdn

RECORDS: Final = 500
SERVERS: Final = 3
LIMIT_S: Final = 20.0
MAX_QPS: Final = 50.0


class RecordingDnsClient:
    """A DNS client that records when each query is sent."""

    def __init__(self) -> None:
        self.times: dict[Hashable, list[float]] = defaultdict(list)
        self._network = NetworkDnsClient(_RecordingRateLimiter(self.times))

    async def query(
        self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        return await self._network.query(server, question, timeout_s, recursion=recursion)


class _RecordingRateLimiter(KeyedRateLimiter):
    def __init__(self, times: dict[Hashable, list[float]]) -> None:
        super().__init__(RateLimitPolicy(QUERIES_PER_S))
        self._times = times

    @override
    async def acquire(self, key: Hashable) -> None:
        await super().acquire(key)
        self._times[key].append(time.monotonic())


def measure() -> Iterator[Measurement]:
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="dns-api-probe-")))
        directory.chmod(0o755)
        zone = directory / "zone"
        write_zone(zone)
        peers = [each for each in (NSD, KNOT, BIND, DNS_API) if each.is_installed]
        chosen = [peers[number % len(peers)] for number in range(SERVERS)]
        running_servers = [
            stack.enter_context(run_server(each, directory / f"{number}", zone)) for number, each in enumerate(chosen)
        ]
        client = RecordingDnsClient()
        started = time.monotonic()
        result = asyncio.run(_probe_zone(client, [Address("127.0.0.1", each.port) for each in running_servers]))
        elapsed_s = time.monotonic() - started
    _check(result)
    title = f"time to probe {RECORDS} record sets on {SERVERS} servers"
    yield Measurement(title, elapsed_s, "s", at_most=LIMIT_S)
    yield Measurement("peak queries per second to one server", _peak_qps(client), "", at_most=MAX_QPS)


async def _probe_zone(client: RecordingDnsClient, servers: list[Address]) -> ProbeRound:
    keys = tuple(ProbeRecord(f"h{number}", dns.rdatatype.A) for number in range(RECORDS))
    return await Prober(client, 53).probe(ProbePlan(Fqdn(ORIGIN), keys, name_servers=tuple(servers)))


def _check(result: ProbeRound) -> None:
    """Assert that every server answered every query correctly."""
    for number in range(RECORDS):
        answers = result.answers_for(build_question(f"h{number}", dns.rdatatype.A, Fqdn(ORIGIN), result.label))
        assert [answer.values for _, answer in answers] == [frozenset({address(number)})] * SERVERS, answers


def _peak_qps(client: RecordingDnsClient) -> float:
    """Return the most queries sent to one server in any one-second window."""
    maximum = 0
    for times in client.times.values():
        start = 0
        for end, sent_at in enumerate(times):
            while sent_at - times[start] > 1.0:
                start += 1
            maximum = max(maximum, end - start + 1)
    return float(maximum)
