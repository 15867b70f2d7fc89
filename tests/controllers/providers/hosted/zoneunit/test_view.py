"""Tests for deciding whether to publish a zone, including domain conflicts."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.zone_unit import ZoneUnit
from controllers.providers.hosted.config import BINDING
from controllers.providers.hosted.zoneunit.view import (
    ConflictingZone,
    PublishAction,
    find_replacement,
)
from lib.zonemodel.hosted_zone import AWAITS_CUT_ANNOTATION, SOA
from tests.controllers.providers.hosted.builders import manifest, report, unit, zone_class
from tests.controllers.providers.hosted.harness import TEAM
from tests.controllers.providers.hosted.reconciling import decide, view
from tests.support.objects import CONTROLLER

OTHER = "other.example/controller"
FOREIGN = {"provider": {"name": "other.example", "version": "v1alpha1"}}
SOA_VALUES = SOA(mname="ns1.dns.test", rname="hostmaster.example.test").dump()


def deleting(part: int = 0, **more: Any) -> Any:
    return unit(part=part, deletionTimestamp="2026-11-30T12:00:00Z", **more)


@pytest.mark.parametrize(
    ("changes", "action"),
    [
        ({}, PublishAction.SERVE),
        ({"parts": ()}, PublishAction.IGNORE),
        ({"parts": (unit(controller=OTHER),)}, PublishAction.IGNORE),
        ({"parts": (deleting(controller=OTHER),)}, PublishAction.IGNORE),
        ({"parts": (unit(controller=None),)}, PublishAction.IGNORE),
        ({"parts": (deleting(controller=None),)}, PublishAction.FINALIZE),
        ({"zone_class": None}, PublishAction.FREEZE),
        ({"provider": None}, PublishAction.FREEZE),
        ({"zone_class": zone_class(parameters={})}, PublishAction.FREEZE),
        ({"zone_class": zone_class(parameters={"nameServers": [{"name": "ns.example.test"}]})}, PublishAction.FREEZE),
        ({"parts": (deleting(),)}, PublishAction.FINALIZE),
        ({"parts": (deleting(),), "zone_class": None}, PublishAction.FINALIZE),
        ({"parts": (deleting(spec=FOREIGN),)}, PublishAction.IGNORE),
        ({"parts": (deleting(1, spec=FOREIGN),)}, PublishAction.IGNORE),
        ({"parts": (unit(spec=FOREIGN),)}, PublishAction.FREEZE),
        ({"parts": (deleting(), unit(part=1))}, PublishAction.FINALIZE),
        ({"parts": (deleting(1),)}, PublishAction.FINALIZE),
        ({"parts": (unit(part=1),)}, PublishAction.WAIT),
        ({"parts": (unit(spec={"parts": [1, 2]}), unit(part=2))}, PublishAction.WAIT),
        ({"parts": (unit(spec={"parts": [1]}), unit(part=1))}, PublishAction.SERVE),
        ({"parts": (unit(), unit(part=1))}, PublishAction.SERVE),
    ],
)
def test_zone_state_determines_publish_action(changes: dict[str, Any], action: PublishAction) -> None:
    assert decide(view(**changes)).action is action


@pytest.mark.parametrize(
    ("changes", "accepted", "programmed"),
    [
        ({}, ("True", "Accepted"), None),
        ({"zone_class": None}, ("Unknown", "ZoneClassNotResolved"), ("Unknown", "Reconciling")),
        ({"provider": None}, ("Unknown", "ProviderStorageVersionNotResolved"), ("Unknown", "Reconciling")),
        (
            {"zone_class": zone_class(parameters={})},
            ("False", "ZoneClassNotAccepted"),
            ("Unknown", "Reconciling"),
        ),
        (
            {"zone_class": zone_class(identityRef={"name": "me"})},
            ("False", "ZoneClassNotAccepted"),
            ("Unknown", "Reconciling"),
        ),
        (
            {"zone_class": zone_class(provider={"name": "other.example", "version": "v1"})},
            ("False", "InvalidProvider"),
            ("Unknown", "Reconciling"),
        ),
        (
            {"parts": (unit(spec={"provider": {"name": "hosted.dns.appthrust.io", "version": "v2"}}),)},
            ("False", "InvalidProvider"),
            ("Unknown", "Reconciling"),
        ),
        (
            {"zone_class": zone_class(parameters={"nameServers": [{"name": "ns.example.test"}]})},
            ("True", "Accepted"),
            ("False", "ProviderInvalidRequest"),
        ),
    ],
)
def test_decision_sets_zone_conditions(
    changes: dict[str, Any], accepted: tuple[str, str], programmed: tuple[str, str] | None
) -> None:
    decision = decide(view(**changes))
    assert (decision.accepted.status, decision.accepted.reason) == accepted
    found = decision.programmed
    assert ((found.status, found.reason) if found is not None else None) == programmed


def test_frozen_zone_keeps_published_header() -> None:
    published = manifest(soa=SOA_VALUES, nameServers=[{"name": "old.dns.test"}])
    header = decide(view(zone_class=None, manifest=published)).header
    assert header is not None
    assert [server.name for server in header.name_servers] == ["old.dns.test"]
    assert decide(view(zone_class=None)).header is None


EARLIER, SAME, LATER = "2026-10-31T00:00:00Z", "2026-11-01T00:00:00Z", "2026-11-02T00:00:00Z"


@pytest.mark.parametrize(
    ("created", "name", "competitor", "own_published", "loses"),
    [
        (EARLIER, "older", {}, False, True),
        (LATER, "younger", {}, False, False),
        (SAME, "a", {}, False, True),
        (SAME, "zz", {}, False, False),
        (SAME, "a", {}, True, False),
        (SAME, "zz", {"published": True}, False, True),
        (EARLIER, "older", {"zone_class": None}, False, False),
        (EARLIER, "older", {"zone_class": None, "published": True}, False, True),
        (EARLIER, "older", {"zone_class": zone_class(parameters={})}, False, False),
        (EARLIER, "older", {"controller": OTHER, "published": True}, False, False),
    ],
)
def test_oldest_publishable_zone_wins_domain(
    created: str, name: str, competitor: dict[str, Any], own_published: bool, loses: bool
) -> None:
    published = manifest() if competitor.get("published") else None
    other_unit = unit(name=name, creationTimestamp=created, controller=competitor.get("controller", CONTROLLER))
    other = ConflictingZone(other_unit, competitor.get("zone_class", zone_class()), published)
    decision = decide(view(conflicting_zones=(other,), manifest=manifest() if own_published else None))
    assert (decision.action is PublishAction.CONFLICT) is loses
    if loses:
        assert decision.programmed is not None
        assert f"team/{name}" in decision.programmed.message


def test_terminating_zone_gives_up_its_domain() -> None:
    terminating = unit(name="older", creationTimestamp=EARLIER, deletionTimestamp=LATER)
    other = ConflictingZone(terminating, zone_class(), manifest())
    assert decide(view(conflicting_zones=(other,))).action is PublishAction.SERVE


def zone_in(namespace: str, moved_from: str | None = None, **more: Any) -> ZoneUnit:
    zone = unit().spec.zone.dump() | {"ref": {"namespace": namespace, "name": "new"}}
    if moved_from:
        zone["movedFrom"] = {"namespace": TEAM, "name": moved_from}
    return unit(name="new", namespace=namespace, spec={"zone": zone}, **more)


@pytest.mark.parametrize(
    ("old", "new", "replaces"),
    [
        (deleting(), zone_in(TEAM), True),
        (deleting(), zone_in("other", moved_from="zone"), True),
        (deleting(), zone_in("other"), False),
        (deleting(), zone_in("other", moved_from="third"), False),
        (deleting(), zone_in(TEAM, deletionTimestamp=LATER), False),
        (unit(), zone_in(TEAM), False),
    ],
    ids=["renamed", "moved", "stranger", "moved-from-elsewhere", "both-terminating", "neither-terminating"],
)
def test_only_a_renamed_or_moved_zone_replaces_a_terminating_one(old: ZoneUnit, new: ZoneUnit, replaces: bool) -> None:
    published, waiting = manifest(), ConflictingZone(new, zone_class(), None)
    from_old = view(parts=(old,), manifest=published, conflicting_zones=(waiting,))
    from_new = view(parts=(new,), conflicting_zones=(ConflictingZone(old, zone_class(), published),))
    assert find_replacement(from_old, BINDING) == (waiting if replaces else None)
    assert from_new.replaced_manifest == (published if replaces else None)
    # The name servers answer from the old Zone's snapshot until that is deleted.
    assert replace(from_new, manifest=manifest()).is_unserved != replaces


def test_zone_that_cannot_be_published_is_no_replacement() -> None:
    waiting = ConflictingZone(zone_in(TEAM), zone_class(parameters={}), None)
    assert find_replacement(view(parts=(deleting(),), conflicting_zones=(waiting,)), BINDING) is None


@pytest.mark.parametrize(
    ("published", "is_unserved"),
    [
        (None, False),
        (manifest(), True),
        (manifest(report("ready", "sha256:1")), False),
        (manifest(report("gone", "sha256:1")), True),
        (manifest(report("ready", "sha256:1", state="Rejected")), False),
        (manifest(report("ready", "", state="Rejected")), True),
        (manifest(report("ready", "sha256:1"), secondary={"expired": False}), False),
        (manifest(report("ready", "sha256:1"), secondary={"expired": True}), True),
    ],
    ids=["unpublished", "no report", "served", "server is gone", "older snapshot", "no snapshot", "copy", "expired"],
)
def test_zone_is_unserved_unless_a_live_server_has_a_snapshot(published: Any, is_unserved: bool) -> None:
    assert view(manifest=published, live=("ready", "other")).is_unserved == is_unserved


def test_zone_that_awaits_its_delegation_is_not_unserved() -> None:
    published = manifest()
    staged = replace(published, meta=replace(published.meta, annotations={AWAITS_CUT_ANNOTATION: "true"}))
    assert not view(manifest=staged, live=("ready",)).is_unserved
