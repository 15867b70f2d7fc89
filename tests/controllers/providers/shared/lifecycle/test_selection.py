"""Which edits read only their own names, and which need the whole zone."""

from dataclasses import replace

import pytest

from controllers.api.group import RECONCILE_REQUEST
from controllers.providers.shared.lifecycle.abilities import (
    CodecAbilities,
)
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.model import Item
from tests.controllers.providers.shared.lifecycle.fake import DOMAIN, FakeCodec, a, cname, item
from tests.controllers.providers.shared.lifecycle.harness import zone_class
from tests.controllers.providers.shared.lifecycle.searching import SearchingCluster
from tests.ownership.fake_zone import FakeBackend

OTHER = a("other")
EDITED = a("www", "192.0.2.2", observed_generation=2)


@pytest.fixture
def cluster() -> SearchingCluster:
    return SearchingCluster(a("www"), OTHER)


def test_an_edit_reads_only_its_name(cluster: SearchingCluster) -> None:
    cluster.apply(EDITED, OTHER)

    assert (cluster.service.searched, cluster.has_listed) == ({"www"}, False)
    assert cluster.condition("www").reason == cluster.condition("other").reason == "Programmed"


def test_a_change_without_a_new_generation_is_sent_even_after_a_failure(cluster: SearchingCluster) -> None:
    cluster.service.failures["list_names"] = ProviderError("down")

    cluster.apply(a("www", "192.0.2.2"), OTHER)

    assert "192.0.2.2" in {record.value for record in cluster.service.records}


def test_a_change_without_a_new_generation_is_sent_after_a_restart(cluster: SearchingCluster) -> None:
    cluster.restart()

    cluster.apply(a("www", "192.0.2.2"), OTHER)

    assert "192.0.2.2" in {record.value for record in cluster.service.records}


def test_many_names_are_listed(cluster: SearchingCluster) -> None:
    cluster.apply(a("www"), OTHER, *(a(f"host-{number}") for number in range(4)))

    assert (cluster.service.searched, cluster.has_listed) == (set(), True)


def test_a_foreign_record_of_another_type_conflicts(cluster: SearchingCluster) -> None:
    cluster.service.records.append(replace(cluster.service.records[0], id="foreign", name=f"new.{DOMAIN}"))

    cluster.apply(a("www"), OTHER, cname("new"))

    assert (cluster.condition("new").reason, cluster.has_listed) == ("ProviderConflict", False)


@pytest.mark.parametrize(("target", "reason"), [("other", "Programmed"), ("missing", "ProviderInvalidRequest")])
def test_a_replacing_cname_is_checked_against_the_zone(cluster: SearchingCluster, target: str, reason: str) -> None:
    replacement = item("new", name="www", type="CNAME", cname={"target": f"{target}.{DOMAIN}"})

    cluster.apply(a("www", deleting=True), OTHER, replacement)

    assert cluster.condition("new").reason == reason


def test_a_change_over_the_quota_is_retried_when_another_name_makes_room(cluster: SearchingCluster) -> None:
    cluster.service.quota = 2
    cluster.apply(a("www"), OTHER, a("new"))
    cluster.settle()
    assert "new" not in cluster.names

    cluster.apply(a("www"), a("other", deleting=True), a("new"))

    assert cluster.names == ["new", "www"]


@pytest.mark.parametrize("edited", ["alias", "www"])
def test_linked_names_are_read_together(edited: str, monkeypatch: pytest.MonkeyPatch) -> None:
    abilities = CodecAbilities(target_names=lambda of, _: [f"www.{DOMAIN}"] if of.key.name == "alias" else [])
    monkeypatch.setattr(FakeCodec, "abilities", abilities)
    items = {"alias": a("alias"), "www": a("www"), "other": OTHER}
    cluster = SearchingCluster(*items.values())

    items[edited] = a(edited, "192.0.2.2", observed_generation=2)
    cluster.apply(*items.values())

    assert cluster.service.searched == {"alias", "www"}


def test_an_edit_with_ownership_tracking_searches_for_its_name(cluster: SearchingCluster) -> None:
    cluster.zone_class = zone_class(ownership={"mode": "Snapshot", "ownerID": "prod"})
    cluster.settle()
    assert cluster.service.ownership.content.texts

    cluster.apply(EDITED, OTHER)

    assert cluster.service.searched == {"www"}


def test_a_reconcile_request_lists_the_zone_without_waiting_for_a_turn(cluster: SearchingCluster) -> None:
    for number in range(3):
        cluster.service.calls.clear()
        cluster.manifest["metadata"]["annotations"][RECONCILE_REQUEST] = str(number)

        cluster.reconcile()

        assert cluster.has_listed


@pytest.mark.parametrize(
    "added",
    [a("new", name="0/25"), a("new", adoption={"ids": ("elsewhere",)}), a("new", name="www", ttl=None, deleting=True)],
    ids=["escaped name", "adoption by ID", "invalid deletion"],
)
def test_what_a_search_may_miss_is_listed(cluster: SearchingCluster, added: Item) -> None:
    cluster.declare(a("www"), OTHER, added)
    cluster.reconcile()

    assert (cluster.service.searched, cluster.has_listed) == (set(), True)


def test_an_invalid_record_set_needs_no_records(cluster: SearchingCluster) -> None:
    cluster.apply(a("www"), OTHER, a("invalid", ttl=None))

    assert set(cluster.service.calls) == {"get_zone"}


def test_a_deletion_reads_only_its_name_even_if_its_records_are_gone(cluster: SearchingCluster) -> None:
    del cluster.service.records[0]

    cluster.apply(a("www", deleting=True), OTHER)

    assert (cluster.is_deleted(), cluster.has_listed) == (True, False)


def test_an_edit_finds_its_renamed_record(cluster: SearchingCluster) -> None:
    cluster.service.records[0] = replace(cluster.service.records[0], name=f"renamed.{DOMAIN}")

    cluster.apply(EDITED, OTHER)

    assert cluster.names == ["other", "www"]


def test_a_terminating_zone_is_listed(cluster: SearchingCluster) -> None:
    cluster.delete_zone()

    cluster.apply(a("www", deleting=True), OTHER)

    assert (cluster.service.searched, cluster.has_listed) == (set(), True)


def test_an_edit_that_recreates_the_zone_restores_all_names(cluster: SearchingCluster) -> None:
    cluster.service.zone, cluster.service.records = None, []
    cluster.declare(a("www"), OTHER, a("new"))

    cluster.reconcile()

    assert cluster.names == ["new", "other", "www"]


def test_a_change_over_the_quota_is_not_retried_by_an_unrelated_edit(cluster: SearchingCluster) -> None:
    cluster.service.quota = 2
    cluster.apply(a("www"), OTHER, a("new"))
    cluster.reconcile(3600)
    cluster.service.batches.clear()

    cluster.apply(EDITED, OTHER, a("new"))

    assert cluster.service.batches == [["www"]]


def test_a_small_zone_is_listed_if_its_snapshots_would_take_further_requests(monkeypatch: pytest.MonkeyPatch) -> None:
    async def read_states(backend: FakeBackend, names: object) -> object:
        return await backend.list_states(())

    monkeypatch.setattr(FakeBackend, "read_states", read_states, raising=False)
    cluster = SearchingCluster(a("www"), OTHER, ownership={"mode": "Snapshot", "ownerID": "prod"})

    cluster.apply(EDITED, a("other", "192.0.2.2"))

    assert (cluster.service.searched, cluster.has_listed) == (set(), True)
