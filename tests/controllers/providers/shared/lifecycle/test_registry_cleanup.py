"""Tests for deleting the registry entries of imported hostnames that are gone."""

from collections.abc import Collection
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from controllers.providers.shared.lifecycle.abilities import PartialListing
from controllers.providers.shared.lifecycle.events import ENTRY_NOT_DELETED
from controllers.providers.shared.lifecycle.model import Item, Listing
from tests.controllers.providers.shared.lifecycle.external_dns import WWW, imported, registered
from tests.controllers.providers.shared.lifecycle.fake import (
    DOMAIN,
    INVALID,
    OTHER_ADDRESS,
    FakeCodec,
    Record,
    a,
    cname,
    item,
)
from tests.controllers.providers.shared.lifecycle.harness import Cluster, aaaa, zone_class
from tests.controllers.providers.shared.lifecycle.searching import SearchingCluster
from tests.controllers.providers.shared.lifecycle.tracked_zone import OTHER_TEAM, SHOP, run_for

GONE = a(deleting=True, **SHOP)


def switched(*records: Record) -> Cluster:
    cluster = imported({}, WWW, registered())
    cluster.apply(a(**SHOP))
    cluster.service.records += records
    return cluster


def texts(cluster: Cluster) -> list[Record]:
    return [each for each in cluster.service.records if each.type == "TXT"]


@pytest.mark.parametrize("searches", [False, True])
def test_entries_go_in_the_sync_that_deletes_their_hostname(searches: bool) -> None:
    async def list_names(_zone: object, names: Collection[str], _expected: object) -> Listing:
        return Listing([each for each in cluster.service.records if each.name in names])

    others = [registered("a-shop"), registered("mx-www"), registered("aaaa-www", owner="other")]
    cluster = switched(registered("cname-www"), registered("www"), *others)
    if searches:
        cluster.service.more_abilities["partial_listing"] = PartialListing(list_names, records_per_page=100)
    cluster.service.calls.clear()
    cluster.declare(GONE)
    cluster.reconcile()
    assert (cluster.service.records, "list_records" in cluster.service.calls) == (others, not searches)


@pytest.mark.parametrize(
    "items",
    [
        [GONE, cname("alias", name="www", **SHOP)],
        [GONE, aaaa(**SHOP)],
        [GONE, a("next", OTHER_ADDRESS, name="www", **OTHER_TEAM)],
        [a("www", OTHER_ADDRESS, **SHOP)],
        [a(deleting=True, declared={"disabled": True}, **SHOP)],
    ],
    ids=["CNAME", "other family", "hand-over", "edit", "disabled"],
)
def test_entry_stays_while_the_hostname_does(items: list[Item]) -> None:
    cluster = switched()
    cluster.apply(*items)
    assert texts(cluster) == [registered()]


def test_entry_stays_with_a_retained_or_rejected_deletion() -> None:
    cluster = switched()
    cluster.service.rejections = {"www": INVALID}
    cluster.apply(GONE)
    cluster.zone_class = zone_class(recordDeletionPolicy="Retain", importRegistries=[{"ownerID": "prod"}])
    cluster.apply(GONE)
    assert (cluster.is_deleted(), cluster.service.records) == (True, [WWW, registered()])


@pytest.mark.parametrize("host", ["www", "a-www"])
def test_entry_stays_if_it_may_describe_a_remaining_record(host: str) -> None:
    cluster = switched(Record("v6", "2001:db8::1", f"{host}.{DOMAIN}", "AAAA"))
    cluster.apply(GONE)
    assert texts(cluster) == [registered()]


def test_host_does_not_delete_the_entry_whose_name_it_has() -> None:
    cluster = switched()
    cluster.apply(a(**SHOP), a("a-www", deleting=True, **OTHER_TEAM))
    assert texts(cluster) == [registered()]


@pytest.mark.parametrize(("declared", "left"), [({}, [registered()]), ({"released": True}, [])])
def test_provider_that_replaces_in_two_steps_waits_for_a_release(declared: dict[str, Any], left: list[Record]) -> None:
    cluster = switched()
    cluster.provider = replace(cluster.provider, replaces_atomically=False)
    cluster.restart()
    cluster.apply(a(deleting=True, declared=declared, **SHOP))
    assert cluster.service.records == left


@pytest.mark.parametrize("recovers", [False, True])
def test_failure_blocks_nothing_and_is_retried_once(recovers: bool) -> None:
    cluster = switched()
    cluster.service.rejections = {f"TXT a-www.{DOMAIN}": INVALID}
    cluster.declare(GONE)
    cluster.reconcile()
    if recovers:
        cluster.service.rejections = {}
        cluster.restart()
    run_for(cluster, 60)
    assert (cluster.is_deleted(), cluster.zone_condition.reason) == (True, "Programmed")
    assert texts(cluster) == ([] if recovers else [registered()])
    assert ("zone", ENTRY_NOT_DELETED) in cluster.events


def test_request_for_another_type_does_not_keep_the_entry() -> None:
    cluster = switched()
    cluster.apply(GONE, item("text", name="www", type="TXT", txt={"values": ["text"]}, **SHOP))
    assert [each.value for each in texts(cluster)] == ["text"]


def test_entry_of_a_routing_policys_member_outlasts_the_plain_record(monkeypatch: pytest.MonkeyPatch) -> None:
    member = replace(registered(), id="green")
    peers = SimpleNamespace(set_identifier=lambda each: "green" if each == member else "", desired_records=lambda _: ())
    cluster = switched(member)
    monkeypatch.setattr(FakeCodec, "abilities", replace(FakeCodec.abilities, peers=peers))
    cluster.apply(GONE)
    assert texts(cluster) == [member]


@pytest.mark.parametrize(("name", "searched"), [("@", DOMAIN), ("x" * 63, "x" * 63)], ids=["apex", "longest label"])
def test_entries_that_cannot_be_in_the_zone_are_not_searched_for(name: str, searched: str) -> None:
    cluster = SearchingCluster(importRegistries=[{"ownerID": "prod"}])
    cluster.apply(a(name=name))
    cluster.apply(a(name=name, deleting=True))
    assert (cluster.is_deleted(), cluster.service.searched) == (True, {searched})
