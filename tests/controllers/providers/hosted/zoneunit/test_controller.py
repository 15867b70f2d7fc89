"""Tests for publishing ZoneUnits and reporting their rollout."""

from dataclasses import replace
from time import monotonic

import pytest

from lib.kube.objects import ObjectKey
from tests.controllers.providers.hosted.fake_name_server import FakeNameServer
from tests.controllers.providers.hosted.harness import INTERVALS, TEAM, Harness, item, keys
from tools.polling import wait_until

pytestmark = pytest.mark.slow

ZONE = ObjectKey(TEAM, "zone")


async def served_zone(env: Harness, *claims: str) -> None:
    """Create a zone and wait until two servers serve it."""
    await env.start_servers("ns-a", "ns-b")
    await env.zone_class()
    await env.unit("zone", [item(claim) for claim in claims])
    await env.wait_until(lambda: all(env.is_programmed("zone", claim) for claim in claims))
    await env.wait_until(lambda: env.has_reason(env.zone_condition("zone"), "True", "Programmed"))


async def test_zone_unit_is_published_and_programmed_once_served(env: Harness) -> None:
    await env.start_servers("ns-a", "ns-b")
    await env.zone_class()
    await env.unit("zone", [item("www"), item("mail", "192.0.2.2", ttl=None)])

    await env.wait_until(lambda: env.is_programmed("zone", "www") and env.is_programmed("zone", "mail"))
    await env.wait_until(lambda: env.has_reason(env.zone_condition("zone"), "True", "Programmed"))

    served = env.servers["ns-b"].records(ZONE)
    assert keys(served) == {"www", "mail"}
    assert served["mail", "A"].ttl == 300
    unit = env.cached_unit("zone")
    assert unit is not None
    assert unit.status.zone is not None
    assert unit.status.zone.name_servers == ("ns1.dns.test", "ns2.dns.test")
    assert unit.status.zone.provider is not None
    assert unit.status.zone.provider.data == {"hostedZone": "zone"}
    assert unit.status.conditions[0].status == "True"
    assert env.has_reason(env.zone_condition("zone", "Accepted"), "True", "Accepted")
    await wait_until(lambda: _has_events(env, {"HostedZoneCreated", "Programmed"}))


async def test_manifest_is_owned_by_source_zone_unit(env: Harness) -> None:
    await served_zone(env, "www")
    unit, hosted = env.cached_unit("zone"), await env.hosted("zone")
    assert unit is not None
    assert hosted is not None
    (owner,) = hosted["metadata"]["ownerReferences"]
    assert (owner["kind"], owner["uid"]) == ("ZoneUnit", unit.meta.uid)
    assert hosted["spec"]["source"] == {"name": "zone", "uid": unit.meta.uid, "generation": 1}


@pytest.mark.parametrize("intervals", [replace(INTERVALS, pending_s=5.0, outage_s=5.0)])
async def test_edit_updates_only_its_own_status_entry(env: Harness) -> None:
    await served_zone(env, "www", "mail", "ftp")
    await env.wait_until_idle()
    seen = []
    env.informers.zone_units.subscribe(lambda change: seen.append(change.new))
    seen.clear()
    serial = env.servers["ns-a"].serials[-1]

    await env.edit("zone", [item("www"), item("mail", "192.0.2.9", generation=2), item("ftp")])
    await env.wait_until(lambda: env.is_programmed("zone", "mail", generation=2))
    await env.wait_until_idle()

    assert env.servers["ns-a"].records(ZONE)["mail", "A"].a.addresses == ("192.0.2.9",)
    assert env.servers["ns-a"].serials[-1] > serial
    untouched = {entry for unit in seen if unit for entry in unit.status.record_sets if entry.record_set_name != "mail"}
    assert len(untouched) == 2
    status_versions = [unit.meta.resource_version for unit in seen if unit is not None]
    assert len(status_versions) == 2, "expected one spec write and one status write"


async def test_record_is_pending_until_every_live_server_serves_it(env: Harness) -> None:
    await served_zone(env, "www")
    env.servers["ns-b"].paused = True
    await env.edit("zone", [item("www"), item("mail")])

    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "mail"), "False", "ProviderChangePending"))
    await env.wait_until(lambda: env.has_reason(env.zone_condition("zone"), "False", "ProviderChangePending"))
    zone = env.zone_condition("zone")
    assert zone is not None
    assert "ns-b" in zone.message
    assert env.is_programmed("zone", "www"), "unchanged records must stay Programmed"

    env.servers["ns-b"].resume()
    await env.wait_until(lambda: env.is_programmed("zone", "mail"))
    await env.wait_until(lambda: env.has_reason(env.zone_condition("zone"), "True", "Programmed"))


async def test_zone_stays_programmed_while_rollout_advances(env: Harness) -> None:
    """Keep one server lagging at all times while both make progress."""
    await served_zone(env, "www")
    before = env.zone_condition("zone")
    behind, ahead = env.servers["ns-a"], env.servers["ns-b"]
    behind.paused = True
    end, number = monotonic() + 2 * INTERVALS.outage_s, 1
    while monotonic() < end:
        behind, ahead, number = ahead, behind, number % 200 + 1
        behind.paused = True
        await _edit_and_resume(env, ahead, number)
        assert env.zone_condition("zone") == before


async def _edit_and_resume(env: Harness, server: FakeNameServer, number: int) -> None:
    """Publish a change while the server is paused, then resume it and wait until it serves the change."""
    published, address = _generation(server), f"192.0.2.{number}"
    await env.edit("zone", [item("www"), item("mail", address, generation=number)])
    await env.wait_until(lambda: _generation(server) > published)
    server.resume()
    await env.wait_until(lambda: address in _mail(server))


def _generation(server: FakeNameServer) -> int:
    seen = server.informer.get(ZONE)
    return seen.generation if seen is not None else 0


def _mail(server: FakeNameServer) -> tuple[str, ...]:
    found = server.records(ZONE).get(("mail", "A"))
    return found.a.addresses if found is not None and found.a is not None else ()


async def test_unready_server_does_not_block_rollout(env: Harness) -> None:
    await served_zone(env, "www")
    env.servers["ns-b"].paused = True
    await env.publish_endpoints(**{"ns-a": True, "ns-b": False})
    await env.edit("zone", [item("www"), item("mail")])
    await env.wait_until(lambda: env.is_programmed("zone", "mail"))


async def test_zone_is_unavailable_without_live_servers(env: Harness) -> None:
    await env.zone_class()
    await env.unit("zone", [item("www")])
    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "www"), "False", "ProviderUnavailable"))
    await env.wait_until(lambda: env.has_reason(env.zone_condition("zone"), "False", "ProviderUnavailable"))
    await env.start_servers("ns-a")
    await env.wait_until(lambda: env.is_programmed("zone", "www"))


async def test_sustained_outage_reports_unavailable(env: Harness) -> None:
    await served_zone(env, "www")
    await env.publish_endpoints(**{"ns-a": False, "ns-b": False})
    await env.wait_until(lambda: env.has_reason(env.zone_condition("zone"), "False", "ProviderUnavailable"))
    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "www"), "False", "ProviderUnavailable"))
    await env.publish_endpoints(**{"ns-a": True, "ns-b": True})
    await env.wait_until(lambda: env.is_programmed("zone", "www"))


async def test_programmed_waits_for_min_ready_servers(env: Harness) -> None:
    await env.start_servers("ns-a")
    await env.zone_class(parameters={"nameServers": [{"name": "ns1.dns.test"}], "minReadyServers": 2})
    await env.unit("zone", [item("www")])
    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "www"), "False", "ProviderChangePending"))
    await env.start_servers("ns-b")
    await env.wait_until(lambda: env.is_programmed("zone", "www"))


async def test_server_rejection_message_appears_in_condition(env: Harness) -> None:
    await served_zone(env, "www")
    for server in env.servers.values():
        server.rejection = "mail: no such thing"
    await env.edit("zone", [item("www"), item("mail")])
    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "mail"), "False", "ProviderInvalidRequest"))
    found = env.programmed("zone", "mail")
    assert found is not None
    assert "mail: no such thing" in found.message
    assert env.is_programmed("zone", "www")


async def test_deletion_completes_when_no_server_serves_record(env: Harness) -> None:
    await served_zone(env, "www", "mail")
    env.servers["ns-b"].paused = True
    await env.edit("zone", [item("www"), item("mail", deletionRequested=True)])
    await env.wait_until(lambda: keys(env.servers["ns-a"].records(ZONE)) == {"www"})
    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "mail"), "False", "ProviderChangePending"))

    env.servers["ns-b"].resume()
    await env.wait_until(lambda: env.is_deleted("zone", "mail"))
    await env.wait_until(lambda: env.caught_up("zone"))
    assert keys(env.servers["ns-b"].records(ZONE)) == {"www"}


async def test_record_deleted_before_first_status_completes_deletion(env: Harness) -> None:
    await served_zone(env, "www")
    for server in env.servers.values():
        server.paused = True
    await env.edit("zone", [item("www"), item("mail")])
    await env.edit("zone", [item("www"), item("mail", deletionRequested=True)])
    await env.wait_until(lambda: env.caught_up("zone"))
    # A server may have loaded the snapshot with the record, so deletion needs new reports.
    for server in env.servers.values():
        server.resume()
    await env.wait_until(lambda: env.is_deleted("zone", "mail") and env.caught_up("zone"))


async def test_disallowed_record_keeps_last_published_value(env: Harness) -> None:
    await served_zone(env, "www", "mail")
    await env.edit("zone", [item("www"), item("mail", "192.0.2.9", generation=2, allowed=False)])
    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "mail"), "False", "ProviderChangeDeferred"))
    await env.edit(
        "zone", [item("www", "192.0.2.7", generation=2), item("mail", "192.0.2.9", generation=2, allowed=False)]
    )
    await env.wait_until(lambda: env.is_programmed("zone", "www", generation=2))
    assert env.servers["ns-a"].records(ZONE)["mail", "A"].a.addresses == ("192.0.2.1",)

    # After a restart, the old value is recovered from the published snapshot.
    await env.stop("manager")
    await env.edit("zone", [item("www", generation=3), item("mail", "192.0.2.9", generation=2, allowed=False)])
    await env.start_manager()
    await env.wait_until(lambda: env.is_programmed("zone", "www", generation=3))
    assert env.servers["ns-a"].records(ZONE)["mail", "A"].a.addresses == ("192.0.2.1",)

    await env.edit(
        "zone", [item("www", generation=3), item("mail", generation=2, allowed=False, deletionRequested=True)]
    )
    await env.wait_until(lambda: env.is_deleted("zone", "mail") and env.caught_up("zone"))
    assert keys(env.servers["ns-a"].records(ZONE)) == {"www"}


async def test_record_that_was_never_allowed_is_not_created(env: Harness) -> None:
    await served_zone(env, "www")
    await env.edit("zone", [item("www"), item("mail", allowed=False)])
    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "mail"), "False", "ProviderChangeDeferred"))
    assert keys(env.servers["ns-a"].records(ZONE)) == {"www"}


async def test_invalid_record_does_not_block_zone(env: Harness) -> None:
    await served_zone(env, "www")
    await env.edit("zone", [item("www"), item("mail", "not-an-address"), item("ftp")])
    await env.wait_until(lambda: env.is_programmed("zone", "ftp"))
    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "mail"), "False", "ProviderInvalidRequest"))
    assert keys(env.servers["ns-a"].records(ZONE)) == {"www", "ftp"}


async def test_deleted_snapshot_is_republished(env: Harness) -> None:
    await served_zone(env, "www")
    hosted = await env.hosted("zone")
    assert hosted is not None
    await env.client.delete(env.hosted_ref, namespace=TEAM, name="zone")

    async def is_back() -> bool:
        found = await env.hosted("zone")
        return found is not None and found["metadata"]["uid"] != hosted["metadata"]["uid"]

    await wait_until(is_back)
    found = await env.hosted("zone")
    assert found is not None
    assert found["spec"]["serial"] > hosted["spec"]["serial"]
    await env.wait_until(lambda: env.has_reason(env.zone_condition("zone"), "True", "Programmed"))


async def _has_events(env: Harness, reasons: set[str]) -> bool:
    return reasons <= await env.event_reasons("zone")
