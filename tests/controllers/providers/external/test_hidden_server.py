"""Tests for withdrawals from zones with undelegated, unreachable or unresolvable name servers."""

from pathlib import Path

import pytest

from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.record_withdrawal import RECORD_WITHDRAWALS
from controllers.providers.external.config import ExternalConfig
from tests.controllers.probe.fake_network import RESOLVER, build_network
from tests.controllers.providers.external.harness import DOMAIN, Harness

pytestmark = pytest.mark.real_process  # Probes third-party name servers.

ONE, TWO, THREE, ADDRESS = "192.0.2.11", "192.0.2.12", "192.0.2.13", "192.0.2.1"
PARENT = f"shop NS ns1.shop\nshop NS ns2.shop\nns1.shop A {ONE}\nns2.shop A {TWO}\n"
HOSTS = f"ns1 A {ONE}\nns2 A {TWO}\nns3 A {THREE}\nwww A 192.0.2.2\n"
WITH_ADDRESS = f"old A {ADDRESS}\n"


def apex(*names: str) -> str:
    return "".join(f"@ NS {name}\n" for name in names) + HOSTS


@pytest.mark.slow
async def test_withdrawal_checks_servers_from_every_ns_set(tmp_path: Path) -> None:
    both, all_three = apex("ns1", "ns2"), apex("ns1", "ns2", "ns3")
    network = build_network(PARENT, {ONE: both, TWO: all_three, THREE: all_three + WITH_ADDRESS})
    async with Harness(tmp_path, ExternalConfig(queries_per_s=1000.0), network) as env:

        async def until(status: str, reason: str, kind: str = "Withdrawn") -> str:
            await env.next_round()
            return await env.wait_for_reason(RECORD_WITHDRAWALS, "old", status, reason, kind)

        await env.zone(resolvers=[str(RESOLVER)])
        await env.withdrawal("old", "old", ADDRESS)
        # Only ns3 serves the address, and only ns2's apex NS set lists ns3.
        message = await until("False", "StillPublished")
        assert message == f"1 of 3 servers still serve {ADDRESS} for old: ns3.{DOMAIN}."

        offline = network.hosts.pop(THREE)
        assert f"ns3.{DOMAIN} TIMEOUT" in await until("Unknown", "DNSProbeFailed")
        env.advance_time(4000)
        await until("Unknown", "DNSProbeFailed")

        # Replace ns3 with a server that has no address.
        network.serve(TWO, DOMAIN, apex("ns1", "ns2", "gone.example."))
        await env.next_round()
        reported = "1 of 3 servers gave no answer: gone.example NOADDRESS. NOADDRESS: the server has no address."
        await env.wait_for_message(RECORD_WITHDRAWALS, "old", "Withdrawn", reported)
        await env.record("www", "www", "A", {"addresses": ["192.0.2.2"]})
        await env.wait_for_reason(RECORD_SETS, "www", "Unknown", "ProviderUnavailable")
        await env.wait_for_reason(ZONES, "shop", "Unknown", "ProviderUnavailable")

        network.serve(TWO, DOMAIN, both)
        await until("Unknown", "Reconciling")
        await env.wait_for_reason(RECORD_SETS, "www", "True", "Programmed")
        env.advance_time(301)
        await until("True", "Verified")

        # ns3 returns in ns1's apex NS set, still serving the address.
        network.hosts[THREE] = offline
        network.serve(ONE, DOMAIN, all_three)
        await until("False", "StillPublished")
        await until("False", "NotWithdrawn", "Ready")
