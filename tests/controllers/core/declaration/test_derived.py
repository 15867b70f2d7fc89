"""The tenant rules for records that the Zone of namespace `team` includes from another."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.derived import INCLUDED, TENANT_LABEL
from controllers.api.include import INCLUDED_FROM_ANNOTATION
from controllers.api.record_set import RecordSetStatus
from controllers.core.state.inputs import IncludeInputs
from tests.controllers.core import build
from tests.controllers.core.declaration.tenants import SharedZone, grant
from tests.controllers.core.state.nested_zones import CHILD, DENIED, PARENT, Cluster

OK, CONFLICT, NOT_ALLOWED = "Accepted", "RecordSetConflict", "NotAllowedByZone"


def copy_of(tenant: str) -> dict[str, Any]:
    return {
        "labels": dict([INCLUDED.label, (TENANT_LABEL, tenant)]),
        "annotations": {INCLUDED_FROM_ANNOTATION: "public"},
    }


def including(*grants: dict[str, Any], **spec: Any) -> SharedZone:
    """Return a Zone that grants everything to `c` only, and includes one with these grants."""
    zone = SharedZone(grant("c"))
    zone.overrides["include"] = IncludeInputs(build.zone(allowedRecordSets=list(grants), **spec))
    return zone


@pytest.mark.parametrize(
    ("own", "included"),
    [("db.prod A", "prod NS"), ("db.prod A", "prod DNAME"), ("db A", "_acme-challenge.db TXT"), ("* A", "x.www A")],
)
def test_copy_has_only_the_privileges_of_its_tenant(own: str, included: str) -> None:
    zone = including(grant("a", "x.www"))
    assert (zone.add(f"team {own}"), zone.add(f"team {included}", **copy_of("a"))) == (OK, CONFLICT)
    assert "belong to namespace a" in zone.result(f"team {included}").message


def test_label_counts_only_in_the_namespace_of_the_zone() -> None:
    zone = including()
    assert (zone.add("team db.prod A"), zone.add("c prod NS", **copy_of("team"))) == (OK, CONFLICT)


def test_grants_of_the_included_zone_follow_its_records() -> None:
    zone = including(grant("a"), grant("b", r"_acme-challenge\..*", "TXT"))
    assert {zone.add("team * A"), zone.add("team db A")} == {OK}
    assert zone.add("team x.www A", **copy_of("a")) == OK
    assert zone.add("team _acme-challenge.db TXT", **copy_of("b")) == OK
    assert zone.add("a other A") == NOT_ALLOWED


def test_copies_from_one_zone_share_a_hostname_in_any_order() -> None:
    zone = including()
    assert (zone.add("team shop AAAA", **copy_of("team")), zone.add("team shop A", **copy_of("a"))) == (OK, OK)
    assert zone.add("c shop HTTPS") == CONFLICT


def test_owner_can_delegate_over_a_copy_and_a_tenant_learns_whose_it_is() -> None:
    zone = including()
    assert (zone.add("team x.corp A", **copy_of("a")), zone.add("c corp NS")) == (OK, CONFLICT)
    assert "of namespace a" in zone.result("c corp NS").message
    assert zone.add("team corp NS") == OK


def test_copies_count_against_the_limit_of_their_tenant() -> None:
    zone = SharedZone(grant("a", maxRecordSets=1))
    assert (zone.add("team one A", **copy_of("a")), zone.add("a two A")) == (OK, NOT_ALLOWED)


def test_eviction_in_the_included_zone_removes_only_the_copies() -> None:
    zone = including()
    assert {zone.add("team login A", **copy_of("c")), zone.add("c own A"), zone.add("team www A", **copy_of("a"))} == {
        OK
    }
    zone.overrides["include"] = IncludeInputs(build.zone(evictions=[{"namespace": "c"}]))
    assert zone.published() == {"c own A", "team www A"}
    zone.finish_deletions()
    assert zone.published() == {"c own A", "team www A"}


def test_change_guard_counts_copies_by_tenant() -> None:
    zone = including()
    zone.overrides["zone_class"] = build.zone_class(changeGuard={"maxPercent": 30, "minRecords": 0})
    for text, tenant in (("team a1 A", "a"), ("team a2 A", "a"), ("team a3 A", "a"), ("team b1 A", "b")):
        zone.add(text, **copy_of(tenant))
    for text in list(zone.claims):
        zone.delete(text)
    assert zone.published() == {"team a1 A", "team a2 A", "team a3 A"}


def test_included_delegation_is_not_the_consent_of_the_owner() -> None:
    cluster = Cluster()
    cluster.zone(PARENT)
    assert cluster.record("a team ns1.example.com", **copy_of("c")) == OK
    assert cluster.zone(CHILD) == DENIED


def test_grant_of_the_included_zone_is_consent() -> None:
    cluster = Cluster()
    cluster.zone(PARENT, "b team NS")
    cluster.zone("a/view", domainName="example.com", include={"name": "example.com"})
    assert cluster.zone(CHILD) == OK


def test_only_an_earlier_child_can_set_its_ds_records() -> None:
    cluster = Cluster()
    assert (cluster.zone(CHILD), cluster.zone(PARENT, "b team DS")) == (OK, OK)
    assert (cluster.record("a team DS"), cluster.record("b team DS")) == (CONFLICT, OK)


@pytest.mark.parametrize(("wildcard_is_included", "reason"), [(True, OK), (False, CONFLICT)])
def test_copy_may_mask_only_a_wildcard_that_its_original_masks(wildcard_is_included: bool, reason: str) -> None:
    zone = including(grant("a", r"x\.www"), grant("b"))
    wildcard = zone.add("team * A", **copy_of("b")) if wildcard_is_included else zone.add("c * A")
    assert (wildcard, zone.add("team x.www A", **copy_of("a"))) == (OK, reason)


@pytest.mark.parametrize(("glue_is_included", "reason"), [(True, OK), (False, CONFLICT)])
def test_delegation_may_be_copied_after_the_glue_from_the_owner(glue_is_included: bool, reason: str) -> None:
    zone = including(grant("a"))
    metadata = copy_of("team") if glue_is_included else {}
    assert zone.add("team ns.sub A", **metadata) == OK
    assert zone.add("team sub NS", **copy_of("a")) == reason


@pytest.mark.parametrize(("overridden", "other"), [("A", "AAAA"), ("AAAA", "A")])
def test_deleted_override_stays_until_its_own_type_is_copied(overridden: str, other: str) -> None:
    public = SharedZone()
    assert (public.add("a www A"), public.add("a www AAAA")) == (OK, OK)
    zone = including(grant("a"))
    zone.overrides["include"] = replace(
        zone.overrides.get("include", IncludeInputs()), find_items=lambda _: public.units[0].spec.record_sets
    )
    assert zone.add(f"c www {overridden}") == OK
    zone.delete(f"c www {overridden}")
    zone.declare(f"team www {other}", **copy_of("team"))
    assert f"c www {overridden}" in zone.published()
    # In the next composition, the other copy is in the ZoneUnit, where it must not count as an override.
    assert zone.published() == {f"c www {overridden}", f"team www {other}"}
    zone.declare(f"team www {overridden}", **copy_of("team"))
    assert zone.published() == {"team www A", "team www AAAA"}


@pytest.mark.parametrize(
    ("waiting", "reason", "is_deleted", "awaits_copy"),
    [
        ("team www A", CONFLICT, False, False),
        ("a www A", CONFLICT, False, False),
        ("b www A", CONFLICT, False, True),
        ("team www TXT", CONFLICT, False, True),
        ("team www A", NOT_ALLOWED, False, True),
        ("team www A", CONFLICT, True, True),
    ],
)
def test_deleted_override_awaits_a_copy_unless_a_successor_prevents_it(
    waiting: str, reason: str, is_deleted: bool, awaits_copy: bool
) -> None:
    public = SharedZone()
    assert public.add("a www A") == OK
    zone = including(grant("a"))
    zone.spec["allowedRecordSets"] = [grant("a b")]
    zone.overrides["include"] = replace(
        zone.overrides["include"], find_items=lambda _: public.units[0].spec.record_sets
    )
    assert zone.add("team www CNAME") == OK
    assert zone.add(waiting) == CONFLICT
    accepted = {"type": "Accepted", "status": "False", "reason": reason, "message": "", "lastTransitionTime": build.NOW}
    status = RecordSetStatus.model_validate({"conditions": [accepted]})
    zone.claims[waiting] = replace(zone.claims[waiting], status=status)
    if is_deleted:
        zone.delete(waiting)
    zone.delete("team www CNAME")
    assert zone.published() == {"team www CNAME" if awaits_copy else waiting}
