"""Tests for zones whose name servers are discovered from the delegation."""

from pathlib import Path

import pytest

from controllers.api.group import RECORD_SETS, ZONES
from controllers.providers.external.config import ExternalConfig
from tests.controllers.probe.reference_servers import run_reference_server, zone_text
from tests.controllers.providers.external.harness import DOMAIN, Harness
from tools.ports import free_port

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

PARENT, FIRST, SECOND = "127.0.2.1", "127.0.2.2", "127.0.2.3"


def parent_records(*names: str) -> str:
    glue = {"ns1": FIRST, "ns2": SECOND}
    lines = [f"ns1 IN A {PARENT}", f"ns2 IN A {PARENT}"]
    for name in names:
        lines += [f"shop IN NS {name}.shop", f"{name}.shop IN A {glue[name]}"]
    return "\n".join(lines) + "\n"


async def test_name_servers_are_rediscovered_on_each_probe(tmp_path: Path) -> None:
    port = free_port()
    www = "www IN A 192.0.2.1\n"
    one = f"ns1 IN A {FIRST}\n{www}"
    two = f"ns1 IN A {FIRST}\nns2 IN A {SECOND}\n"
    config = ExternalConfig(port=port, queries_per_s=1000.0)
    async with (
        run_reference_server(
            "nsd", tmp_path / "above", {"test": zone_text("test", parent_records())}, PARENT, port
        ) as parent,
        run_reference_server(
            "knot", tmp_path / "one", {DOMAIN: zone_text(DOMAIN, one, names=("ns1",))}, FIRST, port
        ) as first,
        run_reference_server("nsd", tmp_path / "two", {DOMAIN: zone_text(DOMAIN, two)}, SECOND, port) as second,
        Harness(tmp_path, config) as env,
    ):
        await env.zone(resolvers=[str(parent.address)])
        await env.record("www", "www", "A", {"addresses": ["192.0.2.1"]})
        message = await env.wait_for_reason(ZONES, "shop", "False", "ExternalResourceNotFound")
        assert (
            message == f"No name servers were found for {DOMAIN}. Warnings: no name server of test delegates {DOMAIN}."
        )
        await env.wait_for_reason(RECORD_SETS, "www", "False", "ProviderUnavailable")

        await parent.edit("test", zone_text("test", parent_records("ns1"), 2), 2)
        await env.wait_for_reason(RECORD_SETS, "www", "True", "Programmed", reprobe=True)
        assert (await env.get(ZONES, "shop"))["status"]["nameServers"] == [f"ns1.{DOMAIN}"]

        # Add a second server to the apex NS set. It lacks the record and is not yet in the parent's delegation.
        await first.edit(DOMAIN, zone_text(DOMAIN, f"{two}{www}", 2), 2)
        message = await env.wait_for_reason(RECORD_SETS, "www", "False", "ExternalResourceNotFound", reprobe=True)
        assert message == f"Expected 192.0.2.1; not found on 1 of 2 servers: ns2.{DOMAIN} NXDOMAIN."
        await env.wait_for_message(ZONES, "shop", "Programmed", "2 of 2 servers are authoritative for the zone.")
        reported = (await env.condition(ZONES, "shop"))["message"]
        assert f"the apex NS records include ns2.{DOMAIN}, which the parent zone does not delegate to" in reported
        await parent.edit("test", zone_text("test", parent_records("ns1", "ns2"), 3), 3)
        await second.edit(DOMAIN, zone_text(DOMAIN, f"{two}{www}", 2), 2)
        await env.wait_for_reason(RECORD_SETS, "www", "True", "Programmed", reprobe=True)
        status = (await env.get(ZONES, "shop"))["status"]
        assert status["nameServers"] == [f"ns1.{DOMAIN}", f"ns2.{DOMAIN}"]
        assert [each["server"] for each in status["provider"]["data"]["servers"]] == status["nameServers"]
