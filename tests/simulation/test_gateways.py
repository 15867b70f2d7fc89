"""Updates during rollouts and after the loss of a node, with two gateways."""

import asyncio
import signal
from base64 import b64encode
from collections.abc import Iterator
from contextlib import closing
from copy import copy
from dataclasses import dataclass, replace

import aiohttp
import dns.message
import dns.tsig
import pytest

from controllers.api.group import HOSTED_ZONES
from controllers.api.update_key import DYNDNS_PATH
from tests.effort import SEED
from tests.product.update.client import Updater
from tests.server.client import framed, query_udp
from tests.simulator import faults
from tests.simulator.cluster import ADDRESSES, DNS_PORT, DYNDNS_PORT, GATEWAY_PORT, NAME_SERVERS, Cluster
from tests.simulator.paths import PATHS, PowerDnsPath, UpdatePath
from tests.simulator.promises import Promise, Trial

pytestmark = pytest.mark.slow

FAILOVER_S = 30.0


@dataclass(frozen=True, slots=True)
class Clients:
    """Each method starts a request that adds 192.0.2.9 to a label. Its result is an RCODE or a dyndns2 code."""

    trial: Trial

    @property
    def key_name(self) -> str:
        return f"{self.trial.site.public.name}.{self.trial.author}"

    def update(self, target: str, label: str, *, udp: bool = False) -> asyncio.Task[str]:
        host, port = ADDRESSES[target], DNS_PORT if target in NAME_SERVERS else GATEWAY_PORT
        updater = Updater(port, self.trial.site.domain, dns.tsig.Key(self.key_name, UpdatePath.SECRET))
        message = updater.build(f"add {label} 60 A 192.0.2.9")

        async def send() -> str:
            if udp:
                return (await query_udp(message, host, 100, port)).rcode().name
            reader, writer = await asyncio.open_connection(host, port)
            with closing(writer):
                writer.write(framed(message.to_wire()))
                wire = await reader.readexactly(int.from_bytes(await reader.readexactly(2)))
            return dns.message.from_wire(wire, False).rcode().name

        return self.trial.cluster.user.start_task(send())

    def dyndns(self, target: str, label: str) -> asyncio.Task[str]:
        """The request has no address, so the one that it comes from must survive a relay."""
        url = f"http://{ADDRESSES[target]}:{DYNDNS_PORT}{DYNDNS_PATH}?hostname={label}.{self.trial.site.domain}"
        headers = {"Authorization": f"Basic {b64encode(f'{self.key_name}:{UpdatePath.PASSWORD}'.encode()).decode()}"}

        async def send() -> str:
            async with aiohttp.request("GET", url, headers=headers) as response:
                return await response.text()

        return self.trial.cluster.user.start_task(send())

    def results(self, requests: list[asyncio.Task[str]], timeout_s: float) -> list[str]:
        assert self.trial.cluster.world.run_until(lambda: all(each.done() for each in requests), timeout_s)
        return [each.result() for each in requests]


@pytest.fixture
def clients() -> Iterator[Clients]:
    path = copy(PATHS["update"])
    path.features = replace(path.features, second_gateway=True)
    with Promise(lambda _: None).trial(path, SEED or 0) as trial:
        trial.publish(trial.author, "before")
        yield Clients(trial)


def leader_and_standby(cluster: Cluster) -> tuple[str, str]:
    (standby,) = set(cluster.features.gateways) - {cluster.leading_gateway}
    return cluster.leading_gateway, standby


def test_rollout_finishes_slow_updates_and_hands_over_new_ones(clients: Clients) -> None:
    cluster = clients.trial.cluster
    leader, standby = leader_and_standby(cluster)
    requests = []
    with faults.delayed_watch(cluster, "ns-1", HOSTED_ZONES.plural):
        for target in ("ns-0", leader, standby):
            requests += [clients.update(target, f"{target}-{udp}", udp=udp) for udp in (False, True)]
        cluster.world.sleep(1.0)
        assert not any(each.done() for each in requests)
        cluster.processes[leader].send_signal(signal.SIGTERM)
        server = cluster.processes["ns-0"]
        assert server.main is not None
        server.loop.call_soon(server.main.cancel)
        cluster.world.sleep(1.0)
        requests += [clients.update("ns-1", "later"), clients.update(standby, "direct")]
        cluster.world.sleep(12.0)
    assert clients.results(requests, 10.0) == ["NOERROR"] * 8
    clients.trial.view.wait_for("later", "192.0.2.9")


def test_next_leader_repeats_the_result_of_an_update_whose_response_was_lost(clients: Clients) -> None:
    cluster = clients.trial.cluster
    leader, _ = leader_and_standby(cluster)
    updater = Updater(DNS_PORT, clients.trial.site.domain, dns.tsig.Key(clients.key_name, UpdatePath.SECRET))
    wire = updater.build("add repeated 60 A 192.0.2.9").to_wire()

    async def send() -> str:
        reader, writer = await asyncio.open_connection(ADDRESSES["ns-0"], DNS_PORT)
        with closing(writer):
            writer.write(framed(wire))
            response = await reader.readexactly(int.from_bytes(await reader.readexactly(2)))
        return dns.message.from_wire(response, False).rcode().name

    assert clients.results([cluster.user.start_task(send())], 5.0) == ["NOERROR"]
    stopped = cluster.processes[leader]
    stopped.send_signal(signal.SIGTERM)
    cluster.world.sleep(10.0)
    # The standby or the restarted gateway leads now. Neither has the update in its memory.
    assert cluster.processes[cluster.leading_gateway] is not stopped
    assert clients.results([cluster.user.start_task(send())], 5.0) == ["NOERROR"]


def test_standby_takes_over_from_a_lost_node(clients: Clients) -> None:
    cluster = clients.trial.cluster
    leader, standby = leader_and_standby(cluster)
    assert clients.results([clients.dyndns(standby, "router")], 5.0) == ["good 10.0.1.1"]
    with faults.delayed_watch(cluster, "ns-1", HOSTED_ZONES.plural):
        interrupted = [clients.update(target, f"interrupted-{target}") for target in ("ns-0", standby)]
        cluster.world.sleep(1.0)
    with faults.lost_node(cluster, leader):
        requests = [clients.update("ns-0", f"during-{number}", udp=number % 2 == 1) for number in range(6)]
        requests += [clients.update(standby, "direct"), clients.dyndns(standby, "other-router")]
        assert clients.results(requests, FAILOVER_S) == ["NOERROR"] * 7 + ["good 10.0.1.1"]
        assert clients.results(interrupted, 5.0) == ["SERVFAIL"] * 2, "the new leader cannot know their results"


def test_standby_relays_the_powerdns_api_and_waits_for_a_new_leader(clients: Clients) -> None:
    trial, cluster = clients.trial, clients.trial.cluster
    leader, standby = leader_and_standby(cluster)

    def call(method: str, label: str = "") -> tuple[int, str]:
        rrset = {"name": f"{label}.{trial.site.domain}.", "type": "A", "changetype": "REPLACE", "ttl": 60}
        body = {"rrsets": [{**rrset, "records": [{"content": "192.0.2.9"}]}]} if label else None
        return cluster.user.run(PowerDnsPath.request(trial.site, trial.author, standby, method, body))

    assert call("PATCH", "relayed") == (204, "")
    assert "relayed." in call("GET")[1]
    assert call("DELETE")[0] == 422
    with faults.lost_node(cluster, leader):
        assert call("PATCH", "during") == (204, "")
    trial.view.wait_for("during", "192.0.2.9")


@pytest.mark.parametrize("provider", ["route53", "cloudflare"])
def test_powerdns_api_changes_a_zone_at_another_provider(provider: str) -> None:
    path = copy(PATHS["powerdns"])
    path.provider, path.features = provider, replace(path.features, providers=(provider,))
    with Promise(lambda _: None).trial(path, SEED or 0) as trial:

        def read() -> str:
            request = PowerDnsPath.request(trial.site, trial.author, trial.cluster.leading_gateway, "GET", None)
            status, body = trial.cluster.user.run(request)
            assert status == 200
            return body

        change = trial.publish(trial.author, "www")
        assert f'"{change.value}"' in read()
        assert path.remove(trial.site, change)
        assert "www." not in read()
        trial.view.wait_for("www")


def test_gateway_without_the_api_server_leaves_updates_to_the_other(clients: Clients) -> None:
    cluster = clients.trial.cluster
    leader, _ = leader_and_standby(cluster)
    with faults.cut_off(cluster, leader):
        cluster.world.sleep(FAILOVER_S)
        requests = [clients.update("ns-0", f"during-{number}") for number in range(8)]
        assert clients.results(requests, 5.0) == ["NOERROR"] * 8
        assert clients.results([clients.update(leader, "direct")], 35.0) == ["SERVFAIL"]
