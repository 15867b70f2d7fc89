"""Tests that conditions track external zones served by NSD, Knot and BIND."""

from pathlib import Path

import pytest

from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from tests.controllers.probe.reference_servers import blackhole_server, run_reference_server, zone_text
from tests.controllers.providers.external.harness import DOMAIN, Harness
from tools.polling import wait_until

pytestmark = pytest.mark.real_process  # Probes third-party name servers.

EMPTY = "ns1 IN A 127.0.0.1\nns2 IN A 127.0.0.1\n"
LONG = "".join(letter * 200 for letter in "abcdefghi")
RECORDS = (
    EMPTY
    + f"""www IN A 192.0.2.1
www IN A 192.0.2.2
*.app IN AAAA 2001:db8::7
big IN TXT {" ".join(f'"{LONG[at : at + 250]}"' for at in range(0, len(LONG), 250))}
mail IN MX 10 MX1.{DOMAIN}.
child IN NS NS.elsewhere.test.
"""
)


async def test_conditions_track_external_zone_edits(tmp_path: Path) -> None:
    zones = {DOMAIN: zone_text(DOMAIN, EMPTY)}
    async with (
        run_reference_server("nsd", tmp_path / "nsd", zones) as nsd,
        run_reference_server("knot", tmp_path / "knot", zones) as knot,
        run_reference_server("bind", tmp_path / "bind", zones) as bind,
        Harness(tmp_path) as env,
    ):
        peers = (nsd, knot, bind)
        await env.zone(*(peer.address for peer in peers))
        await env.record("www", "www", "A", {"addresses": ["192.0.2.2", "192.0.2.1"]})
        await env.record("app", "*.app", "AAAA", {"addresses": ["2001:db8:0:0::7"]})
        await env.record("big", "big", "TXT", {"values": [LONG]})
        await env.record("mail", "mail", "MX", {"records": [{"preference": 10, "exchange": f"mx1.{DOMAIN}"}]})
        await env.record("child", "child", "NS", {"nameServers": ["ns.elsewhere.test"]})
        await env.wait_for_reason(ZONES, "shop", "True", "Programmed")
        names = ("www", "app", "big", "mail", "child")
        for name in names:
            await env.wait_for_reason(RECORD_SETS, name, "False", "ExternalResourceNotFound")
        www = await env.get(RECORD_SETS, "www")
        assert www["status"]["provider"]["data"]["pending"] == [
            f"www.{DOMAIN}. 300 IN A 192.0.2.1",
            f"www.{DOMAIN}. 300 IN A 192.0.2.2",
        ]
        status = (await env.get(ZONES, "shop"))["status"]
        assert status["nameServers"] == [f"ns1.{DOMAIN}", f"ns2.{DOMAIN}"]
        assert [each["serial"] for each in status["provider"]["data"]["servers"]] == [1, 1, 1]

        # Paste the pending lines into one server's zone, then update the others.
        pasted = EMPTY
        for name in names:
            lines = (await env.get(RECORD_SETS, name))["status"]["provider"]["data"]["pending"]
            pasted += "\n".join(lines) + "\n"
        await nsd.edit(DOMAIN, zone_text(DOMAIN, pasted, 2), 2)
        await env.request_reconcile()
        message = await env.wait_for_reason(ZONES, "shop", "True", "Programmed")
        await env.wait_for_reason(RECORD_SETS, "www", "False", "ExternalResourceNotFound")
        for peer in (knot, bind):
            await peer.edit(DOMAIN, zone_text(DOMAIN, RECORDS, 2), 2)
        for name in names:
            message = await env.wait_for_reason(RECORD_SETS, name, "True", "Programmed", reprobe=True)
            assert message == "3 of 3 servers answer with the records."
            assert (await env.get(RECORD_SETS, name))["status"]["provider"]["data"] == {"pending": []}

        # On one server, change an address and then replace the record set with a CNAME.
        await bind.edit(DOMAIN, zone_text(DOMAIN, RECORDS.replace("www IN A 192.0.2.2", "www IN A 192.0.2.9"), 3), 3)
        message = await env.wait_for_reason(RECORD_SETS, "www", "False", "ExternalResourceMismatch", reprobe=True)
        assert message == f"Expected 192.0.2.1, 192.0.2.2; 1 of 3 servers differ: {bind.address} 192.0.2.1, 192.0.2.9."
        assert (await env.get(RECORD_SETS, "www"))["status"]["provider"]["data"]["pending"][-1] == (
            f"; remove: www.{DOMAIN}. A 192.0.2.9"
        )
        alias = EMPTY + f"www IN CNAME other.{DOMAIN}.\n"
        await bind.edit(DOMAIN, zone_text(DOMAIN, alias, 4), 4)

        async def mentions_alias() -> bool:
            await env.request_reconcile()
            return "CNAME other" in (await env.condition(RECORD_SETS, "www"))["message"]

        await wait_until(mentions_alias)

        # A different TTL is reported but is not a mismatch.
        slow = RECORDS.replace("www IN A", "www 60 IN A")
        await bind.edit(DOMAIN, zone_text(DOMAIN, slow, 5), 5)
        message = await env.wait_for_reason(RECORD_SETS, "www", "True", "Programmed", reprobe=True)
        assert message == f"3 of 3 servers answer with the records. TTL: expected 300, got {bind.address} 60."


@pytest.mark.slow
async def test_lame_unreachable_and_stale_servers_have_distinct_reasons(tmp_path: Path) -> None:
    async with (
        run_reference_server("nsd", tmp_path / "good", {DOMAIN: zone_text(DOMAIN, RECORDS, 2)}) as good,
        run_reference_server("knot", tmp_path / "lame", {"other.test": zone_text("other.test", EMPTY)}) as lame,
        run_reference_server("bind", tmp_path / "stale", {DOMAIN: zone_text(DOMAIN, EMPTY, 1)}) as stale,
        Harness(tmp_path) as env,
    ):
        with blackhole_server() as unreachable:
            await env.zone(good.address, unreachable)
            await env.record("www", "www", "A", {"addresses": ["192.0.2.1", "192.0.2.2"]})
            message = await env.wait_for_reason(RECORD_SETS, "www", "Unknown", "ProviderUnavailable")
            assert message == f"No answer from 1 of 2 servers: {unreachable} TIMEOUT."
            await env.wait_for_reason(ZONES, "shop", "Unknown", "ProviderUnavailable")

            async def servers_are(*servers: object) -> None:
                await env.patch(
                    ZONE_CLASSES, "external", {"spec": {"parameters": {"nameServers": [str(each) for each in servers]}}}
                )

            await servers_are(unreachable)
            message = await env.wait_for_reason(RECORD_SETS, "www", "False", "ProviderUnavailable")
            assert message == f"No server answers: {unreachable} TIMEOUT."
            await servers_are(good.address, lame.address)
            message = await env.wait_for_reason(RECORD_SETS, "www", "False", "ProviderConflict")
            assert message == f"1 of 2 servers are not authoritative: {lame.address} REFUSED."
            await env.wait_for_reason(ZONES, "shop", "False", "ProviderConflict")
            await servers_are(good.address, stale.address)
            message = await env.wait_for_reason(RECORD_SETS, "www", "False", "ExternalResourceNotFound")
            assert message == f"Expected 192.0.2.1, 192.0.2.2; not found on 1 of 2 servers: {stale.address} NXDOMAIN."
            message = await env.wait_for_reason(ZONES, "shop", "True", "Programmed")
            assert message == (
                f"2 of 2 servers are authoritative for the zone. Serials differ: {good.address} 2, {stale.address} 1."
            )
            parameters = {
                "nameServers": [str(good.address), str(stale.address), str(unreachable)],
                "requireAllServers": False,
            }
            await env.patch(ZONE_CLASSES, "external", {"spec": {"parameters": parameters}})
            message = await env.wait_for_reason(RECORD_SETS, "www", "True", "Programmed")
            assert message == "1 of 3 servers answer with the records."


@pytest.mark.slow
async def test_record_set_deletion_follows_deletion_policy(tmp_path: Path) -> None:
    async with (
        run_reference_server("nsd", tmp_path / "nsd", {DOMAIN: zone_text(DOMAIN, RECORDS)}) as one,
        run_reference_server("bind", tmp_path / "bind", {DOMAIN: zone_text(DOMAIN, RECORDS)}) as other,
        Harness(tmp_path) as env,
    ):
        await env.zone(one.address, other.address)
        await env.record("www", "www", "A", {"addresses": ["192.0.2.1", "192.0.2.2"]})
        await env.record("mail", "mail", "MX", {"records": [{"preference": 10, "exchange": f"mx1.{DOMAIN}"}]})
        await env.wait_for_reason(RECORD_SETS, "www", "True", "Programmed")
        await env.delete(RECORD_SETS, "www")
        message = await env.wait_for_reason(RECORD_SETS, "www", "False", "ProviderChangePending")
        assert message == (
            f"2 of 2 servers still serve the record set: {one.address}, {other.address}. Remove it from the zone."
        )
        pending = (await env.get(RECORD_SETS, "www"))["status"]["provider"]["data"]["pending"]
        assert pending == [f"; remove: www.{DOMAIN}. 300 IN A 192.0.2.1", f"; remove: www.{DOMAIN}. 300 IN A 192.0.2.2"]
        await one.edit(DOMAIN, zone_text(DOMAIN, EMPTY, 2), 2)
        await env.request_reconcile()

        async def one_is_left() -> bool:
            await env.request_reconcile()
            return bool((await env.condition(RECORD_SETS, "www"))["message"].startswith("1 of 2 servers"))

        await wait_until(one_is_left)
        # A server that does not answer might still serve it.
        other.stop()
        await env.wait_for_reason(RECORD_SETS, "www", "Unknown", "ProviderUnavailable", reprobe=True)
        await other.start_again(DOMAIN)
        await other.edit(DOMAIN, zone_text(DOMAIN, EMPTY, 2), 2)
        await env.request_reconcile()
        await env.wait_for_deletion(RECORD_SETS, "www")

        # The Forget policy does not wait.
        parameters = {"deletionPolicy": "Forget"}
        await env.patch(ZONE_CLASSES, "external", {"spec": {"parameters": parameters}})
        await one.edit(DOMAIN, zone_text(DOMAIN, RECORDS, 3), 3)
        await env.delete(RECORD_SETS, "mail")
        await env.wait_for_deletion(RECORD_SETS, "mail")
        await env.delete(ZONES, "shop")
        await env.wait_for_deletion(ZONES, "shop")
