"""Routing policies: their validation, their changes, and names that several writers share."""

from typing import Any

import pytest

from controllers.api.group import RECORD_SETS
from controllers.providers.route53.record_group import desired_sets, find_group_conflict
from controllers.providers.route53.state import Route53Format
from controllers.providers.shared.lifecycle.gate import block_intruders
from controllers.providers.shared.lifecycle.holders import Holders
from controllers.providers.shared.lifecycle.model import Listing
from controllers.providers.shared.lifecycle.peers import share_ttl
from controllers.providers.shared.lifecycle.state import Intent, RecordSetState
from lib.zonemodel.name import Fqdn
from tests.controllers.providers.route53.builders import CODEC, ONE, TWO, convert, routed, sets, weighted
from tests.controllers.providers.route53.fake.server import FakeAws
from tests.controllers.providers.route53.harness import ACCOUNT, DOMAIN, KEY_ID, SECRET, Harness, a
from tests.controllers.providers.route53.in_memory_harness import InMemoryHarness, item
from tests.controllers.providers.shared.planning import plan_all
from tests.support.objects import Object

ALIAS = {"dnsName": "lb.example.net.", "hostedZoneID": "Z14GRHDCWA56QT", "evaluateTargetHealth": True}


def primary(name: str) -> Object:
    return routed(ONE, failover=[{"id": name, "role": "Primary", "healthCheckID": "abc"}])


@pytest.mark.parametrize(
    ("fields", "error"),
    [
        (routed(ONE, weighted=[{"id": "a", "weight": 1}], multivalue=[{"id": "b"}]), "one routing policy"),
        (routed(ONE, weighted=[{"id": "a", "weight": 999}]), "must be at most 255"),
        (routed(ONE, weighted=[{"id": "a", "weight": 1, "ttl": 5}]), "ttl: is not supported"),
        (routed(ONE, weighted=[{"id": "a", "weight": 1}] * 2), "its own id"),
        (routed(ONE, TWO, weighted=[{"id": "a", "weight": 1, "value": ONE}]), "no member has the value"),
        (routed(weighted=[{"id": "a", "weight": 1}]), "either values or an alias"),
        (routed(ONE, weighted=[{"id": "a", "weight": 1, "value": ONE, "alias": ALIAS}]), "either values or an alias"),
        (routed(ONE, ttl=None, weighted=[{"id": "a", "weight": 1}]), "ttl: is required"),
        (routed(ONE, failover=[{"id": "a", "role": "Primary"}]), "healthCheckID: is required"),
        (routed(ONE, failover=[{"id": each, "role": "Secondary"} for each in "ab"]), "only one member can have role"),
        (routed(failover=[{"id": "a", "role": "Primary", "alias": ALIAS, "ttl": 5}]), "must not be set with an alias"),
        (routed(ONE, latency=[{"id": "a", "region": "mars-1"}]), "not a Route 53 latency region"),
        (routed(ONE, geolocation=[{"id": "a"}]), "either continent or country"),
        (routed(ONE, geolocation=[{"id": "a", "continent": "EU", "country": "DE"}]), "either continent or country"),
        (routed(ONE, geolocation=[{"id": "a", "country": "*", "subdivision": "CA"}]), "requires a country"),
        (routed(ONE, TWO, multivalue=[{"id": "a"}]), "exactly one address"),
        (routed(multivalue=[{"id": "a", "alias": ALIAS}]), "exactly one address"),
        (routed(ONE, healthCheck={"protocol": "HTTP"}, multivalue=[{"id": "a"}]), "use healthCheckID"),
        (
            routed(healthCheck={"protocol": "HTTP"}, weighted=[{"id": "a", "weight": 1, "alias": ALIAS}]),
            "healthCheckID",
        ),
    ],
)
def test_changes_that_route_53_would_reject_are_invalid(fields: Object, error: str) -> None:
    assert error in convert(fields).error


@pytest.mark.parametrize(
    ("own", "other", "conflict"),
    [
        (weighted("a"), weighted("b"), ""),
        (item("www", ONE), weighted("b"), "have a routing policy"),
        (weighted("a"), primary("b"), "only one policy"),
        (primary("a"), primary("b"), "already has role Primary"),
        (primary("a"), routed(TWO, ttl=5, failover=[{"id": "b", "role": "Secondary"}]), ""),
        (weighted("a"), weighted("b", ttl=5), ""),
        (weighted("a"), routed(weighted=[{"id": "b", "weight": 1, "alias": ALIAS}]), ""),
        (
            weighted("a"),
            routed(ONE, weighted=[{"id": str(each), "weight": 1} for each in range(100)]),
            "allows 100",
        ),
    ],
)
def test_rules_for_sharing_a_name(own: Object, other: Object, conflict: str) -> None:
    found = find_group_conflict(sets(own), sets(other))
    assert conflict in (found or "")
    assert bool(found) == bool(conflict)


@pytest.mark.parametrize(
    ("before", "after", "actions"),
    [
        (weighted("a"), weighted("a"), []),
        (weighted("a"), weighted("a", 2), ["UPSERT"]),
        (weighted("a"), weighted("b"), ["DELETE", "CREATE"]),
        (weighted("a"), primary("a"), ["DELETE", "CREATE"]),
        (routed(ONE, failover=[{"id": "a", "role": "Secondary"}]), primary("a"), ["DELETE", "CREATE"]),
        (item("www", ONE), weighted("a"), ["DELETE", "CREATE"]),
    ],
)
def test_only_compatible_record_sets_are_updated_in_place(before: Object, after: Object, actions: list[str]) -> None:
    change = CODEC.diff(convert(after), sets(before))
    assert [each.action for each in (change.request if change else ())] == actions
    assert CODEC.keeps_targets(convert(after), sets(before)) == (not actions)


@pytest.mark.parametrize("fields", [weighted("a b"), item("www", ONE)])
def test_the_state_keeps_set_identifiers_and_intents(fields: Object) -> None:
    converted, ids = convert(fields), (f"www.{DOMAIN} A", f"www.{DOMAIN} A a b")
    state = RecordSetState("Z1", ids, Intent(("first", "second")), "C1")
    stored = Route53Format().dump_record_set(converted, state)
    assert Route53Format().load_record_set(converted, stored) == state


def stored_sets(aws: FakeAws) -> dict[str, Object]:
    (zone,) = aws.route53.zones.values()
    return {each.identifier: each.to_response() for each in zone.sorted() if each.type == "A"}


@pytest.mark.parametrize("tracks_ownership", [False, True])
async def test_two_clusters_share_a_name(aws: FakeAws, tracks_ownership: bool) -> None:
    aws.identities.add_user(KEY_ID, SECRET, ACCOUNT)
    east, west = (
        InMemoryHarness(aws, **({"ownership": {"mode": "Snapshot", "ownerID": name}} if tracks_ownership else {}))
        for name in ("east", "west")
    )
    with east.running(), west.running():
        east.put(item("www", ONE))
        await east.reconcile_until_programmed(20)
        east.put(weighted("east", 80))
        await east.reconcile_until_programmed(20)

        west.unit["spec"]["zone"]["adoption"] = {"hostedZoneId": next(iter(aws.route53.zones))}
        west.put(weighted("east", 20, TWO))
        await west.reconcile_until(lambda: "ProviderConflict" in str(west.unit["status"]), 20)
        west.put(weighted("west", 20, TWO))
        await west.reconcile_until_programmed(20)
        east.restart()
        east.put(weighted("east", 70))
        await east.reconcile_until_programmed(20)
        assert {name: each["Weight"] for name, each in stored_sets(aws).items()} == {"east": "70", "west": "20"}

        east.request_deletion("www")
        await east.reconcile_until(lambda: not east.unit["spec"]["recordSets"], 20)
        await west.request_reconcile()
        await west.reconcile_until_programmed(20)
        assert list(stored_sets(aws)) == ["west"]


@pytest.mark.parametrize(
    ("own", "other", "ttl_s"),
    [
        (weighted("a"), weighted("b", ttl=5), 5),
        (weighted("a"), weighted("b"), None),
        (routed(ONE, multivalue=[{"id": "a"}]), routed(TWO, ttl=5, multivalue=[{"id": "b"}]), 5),
        (weighted("a"), routed(weighted=[{"id": "b", "weight": 1, "alias": ALIAS}]), None),
        (routed(weighted=[{"id": "a", "weight": 1, "alias": ALIAS}]), weighted("b", ttl=5), None),
        (weighted("a"), routed(TWO, ttl=5, multivalue=[{"id": "b"}]), None),
        (primary("a"), routed(TWO, ttl=5, failover=[{"id": "b", "role": "Secondary"}]), None),
        (item("www", ONE), weighted("b", ttl=5), None),
    ],
)
def test_ttl_of_other_writers_is_used_where_route_53_requires_it(own: Object, other: Object, ttl_s: int | None) -> None:
    assert share_ttl(CODEC, convert(own), Listing(sets(other)), ()).adjusted_ttl_s == ttl_s


def test_own_former_member_does_not_decide_the_ttl() -> None:
    (former,) = sets(weighted("old", ttl=5))
    assert share_ttl(CODEC, convert(weighted("new")), Listing([former]), [former.id]).adjusted_ttl_s is None


def test_alias_member_gets_no_shared_ttl() -> None:
    own = routed(ONE, weighted=[{"id": "a", "weight": 1}, {"id": "lb", "weight": 1, "alias": ALIAS}])
    adjusted = share_ttl(CODEC, convert(own), Listing(sets(weighted("b", ttl=5))), ())
    assert [each.ttl_s for each in desired_sets(adjusted)] == [5, None]


@pytest.mark.slow
async def test_members_are_created_and_adopted(env: Harness) -> None:
    def manifest(name: str, fields: Object, **more: Any) -> Object:
        base = a(name)
        spec = {key: value for key, value in base["spec"].items() if key not in ("a", "ttl")}
        return base | {"spec": spec | {key: fields[key] for key in ("a", "ttl", "options") if key in fields} | more}

    places = [
        {"id": "us", "country": "US", "subdivision": "CA", "ttl": 5},
        {"id": "rest", "country": "*", "alias": ALIAS},
    ]
    policies = {
        "geo": routed(ONE, geolocation=places),
        "near": routed(ttl=None, latency=[{"id": "eu", "region": "eu-central-1", "alias": ALIAS}]),
        "many": routed(TWO, multivalue=[{"id": "two", "healthCheckID": "abc"}]),
    }
    await env.set_up(*(manifest(*each) for each in policies.items()), parameters={"recordDeletionPolicy": "Retain"})
    created = stored_sets(env.aws)
    assert (created["us"]["GeoLocation"], created["us"]["TTL"]) == ({"CountryCode": "US", "SubdivisionCode": "CA"}, "5")
    assert (created["eu"]["Region"], created["eu"]["AliasTarget"]["DNSName"]) == ("eu-central-1", "lb.example.net.")
    assert (created["two"]["MultiValueAnswer"], created["two"]["HealthCheckId"]) == ("true", "abc")

    writes = env.aws.count()
    for name, fields in policies.items():
        await env.delete(RECORD_SETS, name)
        await env.wait_for_deletion(RECORD_SETS, name)
        await env.apply(manifest(name, fields, adoption={"enabled": True}))
        await env.wait_until_programmed(RECORD_SETS, name)
    assert env.aws.count() == writes


@pytest.mark.parametrize("may_adopt", [None, True])
def test_joining_another_writers_policy_needs_a_grant_that_lists_the_name(may_adopt: bool | None) -> None:
    theirs = sets(weighted("blue"))
    request = convert(weighted("x", 255, TWO) | {"mayAdopt": may_adopt})
    plans = plan_all(CODEC, [request], {}, theirs)

    (plan,) = block_intruders(
        plans, {request.key: RecordSetState()}, Holders(CODEC, Fqdn("example.test"), Listing(theirs), "platform")
    )

    assert (plan.change is not None) is bool(may_adopt)
