"""Tests for the gate that keeps a tenant's new records away from hostnames that someone else holds."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import Reason, condition_false
from controllers.api.derived import DELEGATION_PREFIX
from controllers.api.zone_unit import ERASED_STATE
from controllers.providers.shared.lifecycle.gate import block_registry_entry, detach_rejected
from controllers.providers.shared.lifecycle.model import Item
from ownership.errors import UnavailableError
from ownership.external_dns import HERITAGE
from tests.controllers.providers.shared.lifecycle.fake import (
    DOMAIN,
    OTHER_ADDRESS,
    TARGET,
    Record,
    a,
    cname,
    item,
    owns,
    plan,
)
from tests.controllers.providers.shared.lifecycle.harness import aaaa, published
from tests.controllers.providers.shared.lifecycle.rrsets import item as rrset_item
from tests.controllers.providers.shared.lifecycle.searching import SearchingCluster
from tests.controllers.providers.shared.lifecycle.tracked_zone import (
    SHOP,
    allow_writes,
    check_drift,
    listed,
    rebuild,
    refuse_writes,
    tracked,
)


def foreign(name: str, record_type: str) -> Record:
    value = "192.0.2.99" if record_type == "A" else TARGET
    return Record(f"foreign {record_type}", value, DOMAIN if name == "@" else f"{name}.{DOMAIN}", record_type)


@pytest.mark.parametrize(
    ("name", "existing", "is_refused"),
    [
        ("www", foreign("www", "A"), True),
        ("www", foreign("www", "HTTPS"), True),
        ("www", foreign("www", "NS"), True),
        ("a.b.dev", foreign("dev", "NS"), True),
        ("a.dev", foreign("dev", "DNAME"), True),
        ("www", foreign("www", "TXT"), False),
        ("www", foreign("www", "DNAME"), False),
        ("a.dev", foreign("dev", "A"), False),
        ("a.dev", foreign("@", "NS"), False),
    ],
)
def test_new_record_is_refused_where_someone_else_decides_the_answer(
    name: str, existing: Record, is_refused: bool
) -> None:
    cluster = SearchingCluster(a("other"))
    cluster.service.records.append(existing)
    cluster.apply(a("other"), aaaa(name, **SHOP))
    assert cluster.condition("v6").reason == (Reason.PROVIDER_CONFLICT if is_refused else Reason.PROGRAMMED)
    assert not cluster.has_listed


@pytest.mark.parametrize(
    ("request_", "existing", "is_refused"),
    [
        (aaaa(), "A", False),
        (aaaa(may_adopt=True, **SHOP), "A", True),
        (aaaa(may_adopt=True, **SHOP), "HTTPS", False),
        (aaaa(may_adopt=True, adoption={"may_update": True}, **SHOP), "A", False),
        (item("v6", name="www", type="TXT", txt={"values": ["text"]}, may_adopt=True, **SHOP), "A", False),
    ],
    ids=["the Zone's namespace", "other family", "no addresses", "adoption", "text"],
)
def test_listed_name_allows_no_address_beside_foreign_ones_without_adoption(
    request_: Item, existing: str, is_refused: bool
) -> None:
    cluster = published()
    cluster.service.records.append(foreign("www", existing))
    cluster.apply(request_)
    assert cluster.condition("v6").reason == (Reason.PROVIDER_CONFLICT if is_refused else Reason.PROGRAMMED)


def test_adoption_of_a_move_does_not_open_the_gate() -> None:
    cluster = tracked()
    cluster.service.records.append(foreign("www", "A"))
    cluster.apply(aaaa(adoption={"may_update": True}, **SHOP))
    assert (cluster.condition("v6").reason, listed(cluster)) == (Reason.PROVIDER_CONFLICT, set())
    result = cluster.entry("v6")
    assert result is not None
    assert result.is_refused, "it reserves nothing"


def test_live_name_stays_live_after_someone_adds_a_record() -> None:
    cluster = published(a(**SHOP))
    cluster.service.records.append(foreign("www", "HTTPS"))
    cluster.apply(a("www", OTHER_ADDRESS, **SHOP), aaaa(**SHOP))
    assert {cluster.condition(each).reason for each in ("www", "v6")} == {Reason.PROGRAMMED}
    cluster.service.records[:] = [foreign("www", "HTTPS")]
    cluster.reconcile(3600)
    assert cluster.names == ["www"] * 3


def test_records_of_other_items_are_left_to_the_core() -> None:
    cluster = published(a())
    cluster.apply(a(), aaaa(**SHOP))
    assert cluster.condition("v6").reason == Reason.PROGRAMMED


@pytest.mark.parametrize("orphan", [a(**SHOP), cname(**SHOP)])
def test_own_orphan_is_not_someone_elses(orphan: Item) -> None:
    assert rebuild(tracked(orphan), aaaa(**SHOP)).condition("v6").reason == Reason.PROGRAMMED


def test_restored_item_keeps_its_name_while_its_creation_is_delayed() -> None:
    cluster, restored = tracked(), aaaa(**SHOP)
    cluster.service.records.append(foreign("www", "A"))
    cluster.apply(restored)
    cluster.manifest["status"]["recordSets"][0]["provider"] = {"state": dict(ERASED_STATE)}
    cluster.restart()
    refuse_writes(cluster, UnavailableError("down"))
    cluster.apply(restored)
    allow_writes(cluster)
    check_drift(cluster)
    assert cluster.condition("v6").reason == Reason.PROGRAMMED


@pytest.mark.parametrize(
    ("claim", "existing", "is_blocked"),
    [
        (DELEGATION_PREFIX, foreign("www.dev", "A"), True),
        (DELEGATION_PREFIX, foreign("dev", "MX"), True),
        (DELEGATION_PREFIX, foreign("www.dev", "TXT"), False),
        (DELEGATION_PREFIX, foreign("webdev", "A"), False),
        ("by-hand", foreign("www.dev", "A"), True),
        ("by-hand", foreign("ns.dev", "A"), False),
        (DELEGATION_PREFIX, foreign("ns.dev", "A"), True),
    ],
)
def test_delegation_hides_no_foreign_record(claim: str, existing: Record, is_blocked: bool) -> None:
    cluster = SearchingCluster(a("own.dev"))
    cluster.service.records.append(existing)
    glue = [glue_for("ns.dev")] if claim == DELEGATION_PREFIX else []
    cluster.apply(a("own.dev"), cut_to("ns.dev", claim=claim), *glue)
    assert cluster.condition(claim).reason == (Reason.PROVIDER_INVALID_REQUEST if is_blocked else Reason.PROGRAMMED)


def cut_to(*servers: str, claim: str = DELEGATION_PREFIX) -> Any:
    return item(claim, name="dev", type="NS", ns={"nameServers": [f"{each}.{DOMAIN}" for each in servers]})


def glue_for(server: str) -> Any:
    return item(f"{DELEGATION_PREFIX}{server}", name=server, type="A", a={"addresses": [OTHER_ADDRESS]})


@pytest.mark.parametrize(
    ("servers", "glue", "taken", "expected"),
    [
        (["ns.dev"], ["ns.dev"], None, {"dev", "ns.dev"}),
        (["dev"], ["dev"], None, {"dev"}),
        (["outside"], [], None, {"dev"}),
        (["ns.dev"], [], None, set()),
        ([], ["ns.dev"], None, set()),
        (["ns.dev", "ns2.dev"], ["ns.dev"], None, set()),
        (["ns.dev"], ["ns.dev"], "www.dev", set()),
    ],
)
def test_generated_delegation_is_published_whole_or_not_at_all(
    servers: list[str], glue: list[str], taken: str | None, expected: set[str]
) -> None:
    cluster = SearchingCluster(a("other"))
    if taken:
        cluster.service.records.append(foreign(taken, "A"))
    cluster.apply(a("other"), *([cut_to(*servers)] if servers else []), *map(glue_for, glue))
    assert {each.name.removesuffix(f".{DOMAIN}") for each in cluster.service.records} - {"other", taken} == expected


def test_zones_own_name_servers_do_not_close_the_apex() -> None:
    cluster = SearchingCluster(a("other"))
    cluster.service.records.append(foreign("@", "NS"))
    cluster.apply(a("other"), aaaa("@", **SHOP))
    assert (cluster.condition("v6").reason, cluster.service.searched) == (Reason.PROGRAMMED, {DOMAIN})


@pytest.mark.parametrize(("allowed", "reason"), [(True, Reason.PROGRAMMED), (False, Reason.PROVIDER_CONFLICT)])
def test_equal_request_passes_the_gate_unless_its_predecessor_was_evicted(allowed: bool, reason: Reason) -> None:
    cluster = published(a(**SHOP))
    cluster.service.records.append(foreign("www", "HTTPS"))
    cluster.apply(a(deleting=True, allowed=allowed, **SHOP), a("new", name="www", record_set_namespace="blog"))
    assert cluster.condition("new").reason == reason


def test_recovered_record_set_can_be_edited_beside_foreign_addresses() -> None:
    def text(value: str) -> Item:
        return item("www", type="TXT", txt={"values": [value]}, **SHOP)

    old = tracked(text("old"))
    old.service.records.append(foreign("www", "A"))
    assert rebuild(old, text("new")).condition().reason == Reason.PROGRAMMED


@pytest.mark.parametrize(
    ("tenant", "reason", "stands_alone"),
    [
        ("rival", Reason.PROVIDER_CONFLICT, True),
        ("shop", Reason.PROVIDER_CONFLICT, False),
        ("rival", Reason.PROVIDER_CHANGE_PENDING, False),
    ],
)
def test_only_a_refused_stranger_cannot_delay_a_deletion(tenant: str, reason: Reason, stands_alone: bool) -> None:
    old = plan(a(deleting=True, **SHOP), Record("1"), state=owns("1"))
    new = plan(cname("new", name="www", record_set_namespace=tenant)).block(condition_false(reason, "No."))
    assert [each.stands_alone for each in detach_rejected([old, new], "team")] == [False, stands_alone]


@pytest.mark.parametrize(("is_live", "reason"), [(True, Reason.PROGRAMMED), (False, Reason.PROVIDER_CONFLICT)])
def test_challenge_beside_foreign_records_needs_a_live_hostname(is_live: bool, reason: Reason) -> None:
    own = [a(**SHOP)] if is_live else []
    cluster = SearchingCluster(*own)
    cluster.service.records.append(foreign("www", "HTTPS"))
    cluster.apply(*own, item("token", name="_acme-challenge.www", type="TXT", txt={"values": ["token"]}, **SHOP))
    assert cluster.condition("token").reason == reason


def test_only_text_can_forge_a_registry_entry() -> None:
    planned = replace(plan(a()), item=rrset_item("CAA", rdata=[f'0 note "see {HERITAGE}"']))
    assert block_registry_entry(planned).blocked is None
