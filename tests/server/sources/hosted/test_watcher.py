"""Tests for serving HostedZone objects and reporting their status."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import NameServer
from server.app import NameServer as Server
from server.config import Limits, ZoneFile
from server.monitoring import ServerCollector, readiness_message
from server.sources.hosted.manifest import HOSTED_ZONES
from server.sources.hosted.store import SnapshotStore
from server.sources.hosted.watcher import HostedZoneWatcher
from server.zone.validation import InvalidZoneError
from tests.lib.kube.fake_api import Json, error_response
from tests.server.async_server import query_rdata, query_server, run_hosted_server, wait_for_answer
from tests.server.hosted_api import COLLECTION, NAMESPACE, FakeHostedApi, a, cname, manifest, paged_manifest, txt
from tools.polling import wait_until

pytestmark = pytest.mark.real_process  # The simulator has no Rust fast path.


@pytest.fixture
async def api() -> AsyncIterator[FakeHostedApi]:
    async with FakeHostedApi() as server:
        yield server


async def test_hosted_zone_is_served_and_reported(api: FakeHostedApi) -> None:
    stored = api.write(manifest("shop", a("www", "192.0.2.1"), txt("@", "hello"), serial=7))
    async with run_hosted_server(api) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        assert await query_rdata(server, "shop.example", "TXT") == ['"hello"']
        assert await query_rdata(server, "shop.example", "NS") == ["ns1.example.net."]
        assert (await query_rdata(server, "shop.example", "SOA"))[0].split()[2] == "7"
        await wait_until(lambda: api.servers("shop"), "an entry in status")
    entry = api.servers("shop")["pod-a"]
    assert entry.pop("lastTransitionTime")
    assert entry == {
        "name": "pod-a",
        "observedGeneration": 7,
        "serial": 7,
        "digest": stored["spec"]["digest"],
        "state": "Serving",
        "message": "",
    }


async def test_hosted_zone_update_is_served_and_reported(api: FakeHostedApi) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1"), a("old", "192.0.2.9")))
    async with run_hosted_server(api) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        changed = api.write(manifest("shop", a("www", "192.0.2.2", "192.0.2.3"), a("new", "192.0.2.4"), serial=2))
        await wait_for_answer(server, "www.shop.example", ["192.0.2.2", "192.0.2.3"])
        assert await query_rdata(server, "new.shop.example") == ["192.0.2.4"]
        assert await query_rdata(server, "old.shop.example") == "NXDOMAIN"
        await wait_until(lambda: api.reported("shop", "serial") == 2, "serial 2 reported")
        assert api.servers("shop")["pod-a"]["digest"] == changed["spec"]["digest"]


async def test_deleted_zone_returns_refused(api: FakeHostedApi) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    api.write(manifest("stays", a("www", "192.0.2.2")))
    async with run_hosted_server(api) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        api.delete("shop")
        await wait_for_answer(server, "www.shop.example", "REFUSED")
        assert await query_rdata(server, "www.stays.example") == ["192.0.2.2"]


async def test_in_zone_name_servers_get_address_records(api: FakeHostedApi) -> None:
    inside = (NameServer(name="ns.shop.example", addresses=("192.0.2.53", "2001:db8::53")),)
    api.write(manifest("shop", txt("www", "x"), name_servers=inside))
    async with run_hosted_server(api) as server:
        await wait_for_answer(server, "ns.shop.example", ["192.0.2.53"])
        assert await query_rdata(server, "ns.shop.example", "AAAA") == ["2001:db8::53"]
        api.write(manifest("shop", a("ns", "192.0.2.77"), txt("www", "x"), name_servers=inside, serial=2))
        await wait_for_answer(server, "ns.shop.example", ["192.0.2.77"])
        assert await query_rdata(server, "ns.shop.example", "AAAA") == ["2001:db8::53"]
        api.write(manifest("shop", txt("www", "x"), name_servers=inside, serial=3))
        await wait_for_answer(server, "ns.shop.example", ["192.0.2.53"])


async def test_snapshot_is_not_served_until_all_pages_exist(api: FakeHostedApi) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        paged, (first, *rest) = paged_manifest(
            "shop", *(a(f"host-{number}", f"192.0.2.{number}") for number in range(50)), count=4, serial=2
        )
        assert rest
        api.write(first)
        api.write(paged)
        for page in rest[:-1]:
            api.write(page)
        api.write(manifest("marker", a("www", "192.0.2.99")))
        await wait_for_answer(server, "www.marker.example", ["192.0.2.99"])
        assert await query_rdata(server, "www.shop.example") == ["192.0.2.1"]
        api.write(rest[-1])
        await wait_for_answer(server, "host-7.shop.example", ["192.0.2.7"])
        assert await query_rdata(server, "www.shop.example") == "NXDOMAIN"


async def test_pages_of_other_snapshots_cause_no_reconcile(api: FakeHostedApi, monkeypatch: pytest.MonkeyPatch) -> None:
    reconciled: list[str] = []
    reconcile = HostedZoneWatcher._reconcile

    async def record(watcher: HostedZoneWatcher, key: ObjectKey) -> None:
        reconciled.append(key.name)
        await reconcile(watcher, key)

    async def wait_for_earlier_events(marker: str) -> None:
        api.write(manifest(marker, a("www", "192.0.2.99")))
        await wait_for_answer(server, f"www.{marker}.example", ["192.0.2.99"])

    monkeypatch.setattr(HostedZoneWatcher, "_reconcile", record)
    api.write(manifest("shop", a("www", "192.0.2.1")))
    paged, pages = paged_manifest("shop", *(a(f"host-{number}", "192.0.2.2") for number in range(20)), serial=2)
    async with run_hosted_server(api) as server:
        await wait_until(lambda: api.servers("shop"), "an entry in status")
        await wait_for_earlier_events("before")
        reconciled.clear()
        for page in pages:
            api.write(page)
        await wait_for_earlier_events("after")
        assert "shop" not in reconciled

        api.write(paged)
        await wait_for_answer(server, "host-7.shop.example", ["192.0.2.2"])


def write_incomplete_zone(api: FakeHostedApi, name: str = "shop") -> Json:
    """Write a zone without one of its pages, and return that page."""
    paged, (missing, *others) = paged_manifest(name, *(a(f"host-{number}", "192.0.2.1") for number in range(20)))
    for each in (*others, paged):
        api.write(each)
    return missing


def withheld_metric(server: Server) -> float:
    metrics = ServerCollector(server).collect()
    return next(each for each in metrics if each.name == "dns_api_server_zones_withheld").samples[0].value


async def test_new_server_is_unready_until_a_missing_page_arrives(api: FakeHostedApi) -> None:
    api.write(manifest("parent", a("www", "192.0.2.9"), domain="example"))
    missing = write_incomplete_zone(api)
    async with run_hosted_server(api) as server:
        await wait_until(lambda: server.catalog.complete, "the initial sync")
        assert (server.is_ready, withheld_metric(server)) == (False, 1)
        assert "shop.example" in readiness_message(server)
        assert await query_rdata(server, "host-1.shop.example") == "SERVFAIL", "the parent must not answer"
        assert await query_rdata(server, "www.example") == ["192.0.2.9"]

        api.write(missing)
        await wait_until(lambda: server.is_ready, "readiness")
        assert await query_rdata(server, "host-1.shop.example") == ["192.0.2.1"]
        assert withheld_metric(server) == 0


async def test_wait_for_a_withheld_zone_is_bounded(api: FakeHostedApi) -> None:
    write_incomplete_zone(api)
    async with run_hosted_server(api, limits=Limits(withheld_wait_s=0.05)) as server:
        await wait_until(lambda: server.is_ready, "readiness")
        assert withheld_metric(server) == 1


async def test_deleted_zone_is_released_and_later_ones_do_not_affect_readiness(api: FakeHostedApi) -> None:
    write_incomplete_zone(api)
    async with run_hosted_server(api) as server:
        await wait_until(lambda: server.catalog.complete, "the initial sync")
        api.delete("shop")
        await wait_for_answer(server, "host-1.shop.example", "REFUSED")
        assert (server.is_ready, withheld_metric(server)) == (True, 0)

        write_incomplete_zone(api)
        await wait_for_answer(server, "host-1.shop.example", "SERVFAIL")
        assert (server.is_ready, withheld_metric(server)) == (True, 1)


@pytest.mark.parametrize("is_served_elsewhere", [True, False])
async def test_rejected_zone_is_withheld_if_another_server_has_it(
    api: FakeHostedApi, is_served_elsewhere: bool
) -> None:
    entry = {"name": "pod-b", "observedGeneration": 1, "serial": 1, "state": "Rejected"}
    entry |= {"digest": "sha256:1" if is_served_elsewhere else "", "lastTransitionTime": "2026-01-01T00:00:00Z"}
    api.write(manifest("shop", a("www", "192.0.2.2"), digest="sha256:" + "0" * 64) | {"status": {"servers": [entry]}})
    async with run_hosted_server(api) as server:
        await wait_until(lambda: server.catalog.complete, "the initial sync")
        assert server.is_ready is not is_served_elsewhere
        assert withheld_metric(server) == is_served_elsewhere


async def test_master_file_replaces_a_withheld_zone(api: FakeHostedApi, tmp_path: Path) -> None:
    write_incomplete_zone(api)
    async with run_hosted_server(api, zone_dirs=(tmp_path,)) as server:
        await wait_until(lambda: server.catalog.complete, "the initial sync")
        (tmp_path / "shop.example.zone").write_text("@ 60 SOA ns hostmaster 1 1 1 1 1\n@ 60 NS ns\nns 60 A 192.0.2.7\n")
        await server.reload()
        await wait_until(lambda: server.is_ready, "readiness")
        assert await query_rdata(server, "ns.shop.example") == ["192.0.2.7"]
        assert withheld_metric(server) == 0


async def test_server_is_unready_while_it_loads_its_other_zones(
    api: FakeHostedApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    may_continue, replace = asyncio.Event(), SnapshotStore.replace

    async def pause_after_the_first_zone(store: SnapshotStore, *arguments: Any) -> None:
        if len(store):
            await may_continue.wait()
        await replace(store, *arguments)

    monkeypatch.setattr(SnapshotStore, "replace", pause_after_the_first_zone)
    monkeypatch.setattr("server.app.INITIAL_SYNC_TIMEOUT_S", 0)
    for name in ("blog", "shop"):
        api.write(manifest(name, a("www", "192.0.2.1")))
    async with run_hosted_server(api) as server:
        await wait_until(lambda: server.catalog.zones, "the first zone")
        assert not server.is_ready
        may_continue.set()
        await wait_until(lambda: server.is_ready, "readiness")


async def test_paged_zone_update_is_atomic(api: FakeHostedApi) -> None:
    hosts = {number: a(f"host-{number}", "192.0.2.1") for number in range(200)}
    paged, pages = paged_manifest("shop", *hosts.values(), count=4)
    for obj in (*pages, paged):
        api.write(obj)
    async with run_hosted_server(api) as server:
        await wait_for_answer(server, "host-199.shop.example", ["192.0.2.1"])
        hosts[7] = a("host-7", "192.0.2.7")
        del hosts[8]
        paged, pages = paged_manifest("shop", *hosts.values(), count=4, serial=2)
        for obj in (*pages, paged):
            api.write(obj)
        await wait_for_answer(server, "host-7.shop.example", ["192.0.2.7"])
        assert await query_rdata(server, "host-8.shop.example") == "NXDOMAIN"
        assert await query_rdata(server, "host-199.shop.example") == ["192.0.2.1"]


REJECTED = {
    "wrong digest": (manifest("shop", a("www", "192.0.2.2"), serial=2, digest="sha256:" + "0" * 64), "has digest"),
    "CNAME and other data": (
        manifest("shop", cname("www", "elsewhere.example"), a("www", "192.0.2.2"), serial=2),
        "www.shop.example. cannot have both CNAME and A",
    ),
    "invalid address": (manifest("shop", a("www", "nonsense"), serial=2), "nonsense"),
    "duplicate record set": (
        manifest("shop", a("www", "192.0.2.2"), a("www", "192.0.2.3"), serial=2),
        "www.shop.example. A appears twice",
    ),
}


@pytest.mark.parametrize(("bad", "reason"), REJECTED.values(), ids=REJECTED.keys())
async def test_invalid_snapshot_is_rejected_and_previous_is_served(api: FakeHostedApi, bad: Json, reason: str) -> None:
    good = api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        api.write({**bad, "status": api.stored(COLLECTION, NAMESPACE, "shop").get("status", {})})
        await wait_until(lambda: api.reported("shop", "state") == "Rejected", "the rejection reported")
        entry = api.servers("shop")["pod-a"]
        assert reason in entry["message"]
        assert (entry["observedGeneration"], entry["serial"], entry["digest"]) == (2, 1, good["spec"]["digest"])
        assert await query_rdata(server, "www.shop.example") == ["192.0.2.1"]
        api.write(manifest("shop", a("www", "192.0.2.5"), serial=3))
        await wait_for_answer(server, "www.shop.example", ["192.0.2.5"])
        await wait_until(lambda: api.reported("shop", "state") == "Serving", "the recovery reported")
        assert api.servers("shop")["pod-a"]["message"] == ""


async def test_internal_error_is_reported_and_previous_snapshot_is_served(
    api: FakeHostedApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    others = [txt(f"other{number}", "x") for number in range(20)]
    api.write(manifest("shop", a("www", "192.0.2.1"), cname("alias", "www.shop.example"), *others))
    async with run_hosted_server(api) as server:
        await wait_for_answer(server, "alias.shop.example", ["192.0.2.1", "www.shop.example."])
        await wait_until(lambda: api.reported("shop", "state") == "Serving", "the first version reported")
        with monkeypatch.context() as broken:
            broken.setattr(server.catalog, "_put", fail)
            api.write(manifest("shop", a("www", "192.0.2.2"), cname("alias", "other.shop.example"), *others, serial=2))
            await wait_until(lambda: api.reported("shop", "observedGeneration") == 2, "the error in status")
            entry = api.servers("shop")["pod-a"]
            assert (entry["state"], entry["serial"], entry["message"]) == ("Rejected", 1, "injected failure")
            assert await query_rdata(server, "alias.shop.example") == ["192.0.2.1", "www.shop.example."]
        api.write(manifest("shop", a("www", "192.0.2.5"), cname("alias", "www.shop.example"), *others, serial=3))
        await wait_for_answer(server, "alias.shop.example", ["192.0.2.5", "www.shop.example."])
        await wait_until(lambda: api.reported("shop", "state") == "Serving", "the recovery reported")


def fail(*_: object) -> None:
    raise InvalidZoneError("injected failure")


async def test_invalid_first_snapshot_leaves_zone_unserved(api: FakeHostedApi) -> None:
    api.write(manifest("shop", a("www", "192.0.2.2"), digest="sha256:" + "0" * 64))
    async with run_hosted_server(api) as server:
        await wait_until(lambda: api.servers("shop"), "the rejection reported")
        entry = api.servers("shop")["pod-a"]
        assert (entry["state"], entry["serial"], entry["digest"]) == ("Rejected", 0, "")
        await wait_for_answer(server, "www.shop.example", "REFUSED")


async def test_oldest_hosted_zone_wins_domain_conflict(api: FakeHostedApi) -> None:
    api.write(manifest("younger", a("www", "192.0.2.2"), domain="shop.example", created="2026-01-02T00:00:00Z"))
    async with run_hosted_server(api) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.2"])
        api.write(manifest("older", a("www", "192.0.2.1"), domain="shop.example", created="2026-01-01T00:00:00Z"))
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        await wait_until(lambda: api.reported("younger", "state") == "Rejected", "rejection of the newer HostedZone")
        assert "team/older" in api.servers("younger")["pod-a"]["message"]
        await wait_until(lambda: api.servers("older"), "status of the older HostedZone")
        api.delete("older")
        await wait_for_answer(server, "www.shop.example", ["192.0.2.2"])
        await wait_until(lambda: api.reported("younger", "state") == "Serving", "recovery of the newer HostedZone")


@pytest.mark.parametrize("defect", ["wrong digest", "missing page", "CNAME at the apex"])
async def test_invalid_older_manifest_does_not_take_the_domain_offline(api: FakeHostedApi, defect: str) -> None:
    invalid = {
        "wrong digest": manifest("shop", digest="sha256:" + "0" * 64),
        "missing page": paged_manifest("shop", a("www", "203.0.113.66"))[0],
        "CNAME at the apex": manifest("shop", cname("@", "example.net")),
    }
    api.write(invalid[defect])
    api.write(manifest("valid", a("www", "192.0.2.1"), domain="shop.example", created="2026-01-02T00:00:00Z"))
    async with run_hosted_server(api) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        api.write(
            manifest("valid", a("www", "192.0.2.2"), domain="shop.example", serial=2, created="2026-01-02T00:00:00Z")
        )
        await wait_for_answer(server, "www.shop.example", ["192.0.2.2"])


async def test_name_breaks_creation_time_tie(api: FakeHostedApi) -> None:
    for name, address in (("b", "192.0.2.2"), ("a", "192.0.2.1"), ("c", "192.0.2.3")):
        api.write(manifest(name, a("www", address), domain="shop.example"))
    async with run_hosted_server(api) as server:
        await wait_until(lambda: len([n for n in "abc" if api.servers(n)]) == 3, "all reported")
        assert await query_rdata(server, "www.shop.example") == ["192.0.2.1"]
        assert {name: api.servers(name)["pod-a"]["state"] for name in "abc"} == {
            "a": "Serving",
            "b": "Rejected",
            "c": "Rejected",
        }


async def test_master_file_takes_precedence_over_hosted_zone(api: FakeHostedApi, tmp_path: Path) -> None:
    file = tmp_path / "zone"
    file.write_text("shop.example. 300 IN SOA ns. h. 1 2 3 4 5\nwww.shop.example. 300 IN A 192.0.2.200\n")
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api, zone_files=(ZoneFile(file),)) as server:
        await wait_until(lambda: api.servers("shop"), "the rejection reported")
        assert "master file" in api.servers("shop")["pod-a"]["message"]
        assert await query_rdata(server, "www.shop.example") == ["192.0.2.200"]


async def test_added_master_file_replaces_hosted_zone_until_it_is_removed(api: FakeHostedApi, tmp_path: Path) -> None:
    file = tmp_path / "shop.example.zone"
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api, zone_dirs=(tmp_path,)) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        file.write_text("@ 300 SOA ns. h. 1 2 3 4 5\nwww A 192.0.2.200\n")
        await server.reload()
        await wait_until(lambda: "master file" in str(api.servers("shop")), "the rejection reported")
        assert await query_rdata(server, "www.shop.example") == ["192.0.2.200"]
        file.unlink()
        await server.reload()
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])


async def test_unknown_zone_returns_servfail_before_initial_sync(api: FakeHostedApi) -> None:
    remove = api.intercept(lambda request: error_response(503, "ServiceUnavailable"))
    async with run_hosted_server(api) as server:
        assert await query_rdata(server, "www.shop.example") == "SERVFAIL"
        assert not server.is_ready
        remove()
        await wait_for_answer(server, "www.shop.example", "REFUSED")
        assert server.is_ready


async def test_server_only_reads_hosted_zones_and_writes_status(api: FakeHostedApi) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api):
        await wait_until(lambda: api.servers("shop"), "an entry in status")
    assert {request.path.split("/status")[0] for request in api.requests} <= {
        COLLECTION,
        HOSTED_ZONES.path("team", "shop"),
    }
    assert all(request.path.endswith("/status") for request in api.writes)


@pytest.mark.slow
@pytest.mark.pure_python
async def test_many_zones_are_served(api: FakeHostedApi) -> None:
    for number in range(300):
        api.write(manifest(f"zone-{number}", a("www", f"192.0.2.{number % 256}")))
    async with run_hosted_server(api) as server:
        await wait_until(lambda: len(server.catalog.apexes) == 300, "all zones served")
        assert (await query_server(server, "www.zone-77.example")).answer
        await wait_until(lambda: all(api.servers(f"zone-{number}") for number in range(300)), "all zones reported")
