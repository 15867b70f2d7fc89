"""Tests for verifying withdrawals in external zones."""

from pathlib import Path
from typing import Any

import pytest

from controllers.api.group import PROVIDERS, RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.record_withdrawal import RECORD_WITHDRAWAL_WAIVERS, RECORD_WITHDRAWALS, parse_record_withdrawal
from controllers.core.withdrawal.waiver import spec_digest
from tests.controllers.probe.reference_servers import blackhole_server, run_reference_server, zone_text
from tests.controllers.providers.external.harness import DOMAIN, NAMESPACE, Harness
from tools.polling import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

ADDRESS = "192.0.2.1"
BASE = "ns1 IN A 127.0.0.1\nns2 IN A 127.0.0.1\n"
WITH_ADDRESS = BASE + f"www 600 IN CNAME app.{DOMAIN}.\napp 900 IN A {ADDRESS}\nother IN A {ADDRESS}\n"
WITHOUT_ADDRESS = BASE + f"www 600 IN CNAME app.{DOMAIN}.\napp 900 IN A 192.0.2.2\nother IN A {ADDRESS}\n"


def withdrawal_condition(env: Harness, name: str, kind: str) -> Any:
    return env.condition(RECORD_WITHDRAWALS, name, kind)


async def test_verification_requires_two_clean_probes_one_ttl_apart(tmp_path: Path) -> None:
    async with (
        run_reference_server("nsd", tmp_path / "nsd", {DOMAIN: zone_text(DOMAIN, WITH_ADDRESS)}) as one,
        run_reference_server("knot", tmp_path / "knot", {DOMAIN: zone_text(DOMAIN, WITH_ADDRESS)}) as other,
        Harness(tmp_path) as env,
    ):

        async def until(status: str, reason: str, kind: str = "Withdrawn") -> str:
            return await env.wait_for_reason(RECORD_WITHDRAWALS, "old", status, reason, kind)

        await env.zone(one.address, other.address)
        await env.withdrawal("old", "www", ADDRESS)
        await until("True", "Accepted", "Accepted")
        message = await until("False", "StillPublished")
        assert message == f"2 of 2 servers still serve {ADDRESS} for www: {one.address}, {other.address}."
        await until("False", "NotWithdrawn", "Ready")
        evidence = (await env.get(RECORD_WITHDRAWALS, "old"))["status"]["provider"]["data"]
        assert [each["rcode"] for each in evidence["servers"]] == ["NOERROR", "NOERROR"]
        assert evidence["serial"] == 1

        # Removing the address from one server is not enough, however much time passes.
        await one.edit(DOMAIN, zone_text(DOMAIN, WITHOUT_ADDRESS, 2), 2)
        env.advance_time(3600)
        await env.next_round()
        message = await until("False", "StillPublished")
        await env.wait_for_message(RECORD_WITHDRAWALS, "old", "Withdrawn", "1 of 2 servers")

        # The wait is the largest TTL in the chain: 600 s for the CNAME and 900 s for its target.
        await other.edit(DOMAIN, zone_text(DOMAIN, WITHOUT_ADDRESS, 2), 2)
        await env.next_round()
        await until("Unknown", "Reconciling")
        await until("False", "NotWithdrawn", "Ready")
        env.advance_time(890)
        await env.next_round()
        await until("Unknown", "Reconciling")
        # An unreachable server cannot confirm the withdrawal.
        other.stop()
        env.advance_time(20)
        await env.next_round()
        await until("Unknown", "DNSProbeFailed")
        await until("False", "DNSProbeFailed", "Ready")
        await other.start_again(DOMAIN)
        await env.next_round()
        message = await until("True", "Verified")
        assert message == "None of 2 servers returned the address in two probes at least 900 s apart."
        await until("True", "Withdrawn", "Ready")

        # Republishing the address revokes the verification immediately.
        await one.edit(DOMAIN, zone_text(DOMAIN, WITH_ADDRESS, 3), 3)
        await env.next_round()
        await until("False", "StillPublished")
        await until("False", "NotWithdrawn", "Ready")


async def test_restart_resets_only_incomplete_verification(tmp_path: Path) -> None:
    async with (
        run_reference_server("knot", tmp_path / "knot", {DOMAIN: zone_text(DOMAIN, WITH_ADDRESS)}) as one,
        Harness(tmp_path) as env,
    ):
        await env.zone(one.address)
        await env.withdrawal("old", "app", ADDRESS)
        await env.wait_for_reason(RECORD_WITHDRAWALS, "old", "False", "StillPublished", "Withdrawn")
        await one.edit(DOMAIN, zone_text(DOMAIN, WITHOUT_ADDRESS, 2), 2)
        await env.next_round()
        await env.wait_for_reason(RECORD_WITHDRAWALS, "old", "Unknown", "Reconciling", "Withdrawn")
        env.advance_time(901)
        await env.restart_manager()
        # The restart resets the timer but keeps the observed TTL.
        await env.next_round()
        await env.wait_for_message(
            RECORD_WITHDRAWALS, "old", "Withdrawn", "None of 1 servers returned the address; waiting"
        )
        env.advance_time(890)
        await env.next_round()
        assert (await withdrawal_condition(env, "old", "Withdrawn"))["reason"] == "Reconciling"
        env.advance_time(20)
        await env.next_round()
        await env.wait_for_reason(RECORD_WITHDRAWALS, "old", "True", "Verified", "Withdrawn")
        await env.restart_manager()
        await env.next_round()
        await env.wait_for_reason(RECORD_WITHDRAWALS, "old", "True", "Verified", "Withdrawn")


async def test_wall_clock_jumps_do_not_affect_verification(tmp_path: Path) -> None:
    async with (
        run_reference_server("nsd", tmp_path / "nsd", {DOMAIN: zone_text(DOMAIN, WITHOUT_ADDRESS)}) as one,
        Harness(tmp_path) as env,
    ):
        await env.zone(one.address)
        await env.withdrawal("old", "www", ADDRESS)

        # The reason is also Reconciling before the first probe, which must precede the jumps.
        async def has_first_probe() -> bool:
            return "second probe" in (await withdrawal_condition(env, "old", "Withdrawn")).get("message", "")

        await wait_until(has_first_probe)
        env.advance_wall_clock(7200)
        env.advance_time(59)
        await env.next_round()
        assert (await withdrawal_condition(env, "old", "Withdrawn"))["reason"] == "Reconciling"
        env.advance_wall_clock(-14_400)
        env.advance_time(2)
        await env.next_round()
        await env.wait_for_reason(RECORD_WITHDRAWALS, "old", "True", "Verified", "Withdrawn")


async def test_waiver_releases_address_until_waiver_is_deleted(tmp_path: Path) -> None:
    async with (
        run_reference_server("nsd", tmp_path / "nsd", {DOMAIN: zone_text(DOMAIN, WITH_ADDRESS)}) as one,
        Harness(tmp_path) as env,
    ):
        await env.zone(one.address)
        await env.withdrawal("old", "www", ADDRESS)
        await env.wait_for_reason(RECORD_WITHDRAWALS, "old", "False", "StillPublished", "Withdrawn")
        claim = parse_record_withdrawal(await env.get(RECORD_WITHDRAWALS, "old"))
        spec = {
            "claimRef": {"name": "old", "uid": claim.meta.uid},
            "specDigest": spec_digest(claim),
            "address": ADDRESS,
            "reason": "The other server is permanently unreachable.",
            "reservationRef": {"group": "ipam.example.com", "kind": "IPReservation", "name": "edge", "uid": "r-1"},
        }
        await env.create(RECORD_WITHDRAWAL_WAIVERS, "wrong", {**spec, "specDigest": "sha256:" + "0" * 64})
        await env.wait_for_reason(RECORD_WITHDRAWAL_WAIVERS, "wrong", "False", "InvalidWaiver", "Accepted")
        assert (await withdrawal_condition(env, "old", "Ready"))["status"] == "False"
        await env.create(RECORD_WITHDRAWAL_WAIVERS, "release", spec)
        await env.wait_for_reason(RECORD_WITHDRAWAL_WAIVERS, "release", "True", "Accepted", "Accepted")
        await env.wait_for_reason(RECORD_WITHDRAWALS, "old", "True", "OperatorAuthorizedRelease", "Ready")
        await env.wait_for_reason(RECORD_WITHDRAWALS, "old", "True", "OperatorAuthorizedRelease", "OverrideAccepted")
        assert (await withdrawal_condition(env, "old", "Withdrawn"))["reason"] == "StillPublished"
        await env.delete(RECORD_WITHDRAWAL_WAIVERS, "release")
        await env.wait_for_reason(RECORD_WITHDRAWALS, "old", "False", "NotWithdrawn", "Ready")
        assert await withdrawal_condition(env, "old", "OverrideAccepted") == {}

        # Zone deletion waits for the withdrawal to be deleted, which then invalidates the waiver.
        await env.create(RECORD_WITHDRAWAL_WAIVERS, "release", spec)
        await env.wait_for_reason(RECORD_WITHDRAWALS, "old", "True", "OperatorAuthorizedRelease", "Ready")
        await env.delete(ZONES, "shop")
        message = await env.wait_for_reason(ZONES, "shop", "False", "ProviderChangePending")
        assert message == (f"Waiting for 1 RecordWithdrawals to be archived and deleted manually: {NAMESPACE}/old.")
        await one.edit(DOMAIN, zone_text(DOMAIN, WITHOUT_ADDRESS, 2), 2)
        await env.request_reconcile()
        await env.wait_for_reason(RECORD_WITHDRAWALS, "old", "Unknown", "Reconciling", "Withdrawn")
        await env.delete(RECORD_WITHDRAWALS, "old")
        await env.wait_for_deletion(ZONES, "shop")
        await env.wait_for_reason(RECORD_WITHDRAWAL_WAIVERS, "release", "False", "InvalidWaiver", "Accepted")


async def test_withdrawal_handles_wildcards_cnames_and_unreachable_servers(tmp_path: Path) -> None:
    body = BASE + f"*.app IN A {ADDRESS}\nloop IN CNAME loop2\nloop2 IN CNAME loop\nout IN CNAME www.elsewhere.test.\n"
    async with (
        run_reference_server("bind", tmp_path / "bind", {DOMAIN: zone_text(DOMAIN, body)}) as one,
        Harness(tmp_path) as env,
    ):
        with blackhole_server() as unreachable:
            await env.zone(one.address)
            await env.withdrawal("made", "shop1.app", ADDRESS)
            await env.withdrawal("out", "out", ADDRESS)
            await env.withdrawal("other-family", "shop1.app", "2001:db8::1")
            await env.wait_for_reason(RECORD_WITHDRAWALS, "made", "False", "StillPublished", "Withdrawn")
            await env.wait_for_reason(RECORD_WITHDRAWALS, "out", "Unknown", "Reconciling", "Withdrawn")
            await env.wait_for_reason(RECORD_WITHDRAWALS, "other-family", "Unknown", "Reconciling", "Withdrawn")
            await env.withdrawal("star", "*.app", ADDRESS)
            await env.wait_for_reason(RECORD_WITHDRAWALS, "star", "False", "NotAllowed", "Accepted")
            grant = {
                "namespaces": {"selector": {"matchLabels": {"kubernetes.io/metadata.name": NAMESPACE}}},
                "records": [{"name": {"pattern": r"\*\.app"}, "types": ["A"]}],
            }
            await env.patch(ZONES, "shop", {"spec": {"allowedRecordSets": [grant]}})
            await env.wait_for_reason(RECORD_WITHDRAWALS, "star", "True", "Accepted", "Accepted")
            await env.wait_for_reason(RECORD_WITHDRAWALS, "star", "False", "StillPublished", "Withdrawn")
            class_patch = {"spec": {"parameters": {"nameServers": [str(one.address), str(unreachable)]}}}
            await env.patch(ZONE_CLASSES, "external", class_patch)
            await env.wait_for_reason(RECORD_WITHDRAWALS, "out", "Unknown", "DNSProbeFailed", "Withdrawn")
            # A server that returns the address takes precedence over one that times out.
            await env.wait_for_reason(RECORD_WITHDRAWALS, "star", "False", "StillPublished", "Withdrawn")


async def test_withdrawal_is_rejected_when_provider_lacks_support(tmp_path: Path) -> None:
    async with Harness(tmp_path) as env:
        await env.zone("127.0.0.1:9")
        provider = await env.client.get(PROVIDERS, name="external.dns.appthrust.io")
        version = {key: value for key, value in provider["spec"]["versions"][0].items() if key != "recordWithdrawal"}
        await env.client.patch_merge(PROVIDERS, {"spec": {"versions": [version]}}, name="external.dns.appthrust.io")
        await env.withdrawal("old", "www", ADDRESS)
        await env.wait_for_reason(RECORD_WITHDRAWALS, "old", "False", "UnsupportedProvider", "Accepted")
        message = await env.wait_for_reason(RECORD_WITHDRAWALS, "old", "Unknown", "Reconciling", "Withdrawn")
        assert message == "Name servers are not queried because the claim is not accepted."
        await env.wait_for_reason(RECORD_WITHDRAWALS, "old", "False", "NotAccepted", "Ready")


async def test_ttl_of_deleted_record_set_survives_restart(tmp_path: Path) -> None:
    async with (
        run_reference_server("nsd", tmp_path / "nsd", {DOMAIN: zone_text(DOMAIN, WITHOUT_ADDRESS)}) as one,
        Harness(tmp_path) as env,
    ):
        await env.zone(one.address)
        await env.record("gone", "gone", "A", {"addresses": [ADDRESS]}, ttl=7200)
        await env.wait_for_reason(RECORD_SETS, "gone", "False", "ExternalResourceNotFound")
        await env.delete(RECORD_SETS, "gone")
        await env.wait_for_deletion(RECORD_SETS, "gone")
        await env.restart_manager()
        await env.withdrawal("old", "gone", ADDRESS)
        message = "None of 1 servers returned the address; waiting for a second probe after 2026-11-30T14:00:00Z."
        await env.wait_for_message(RECORD_WITHDRAWALS, "old", "Withdrawn", message)
