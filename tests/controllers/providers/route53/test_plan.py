"""Tests for planning Route 53 changes and parsing payloads and provider state."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.route53.codec import (
    ChangeAction,
    RecordKey,
    Route53Record,
    build_alias_record,
    build_record,
    fingerprint,
    parse_record,
)
from controllers.providers.route53.contract import (
    Parameters,
    parse_adopted_zone_id,
    parse_adoption,
    parse_alias_target,
    parse_parameters,
)
from controllers.providers.route53.zoneunit.plan import (
    ADOPTION_MISMATCH,
    DUPLICATE,
    HAS_ROUTING_POLICY,
    NOT_ALLOWED,
    NOT_FOUND,
    NOT_OWNED,
    ItemAction,
    ItemPlan,
    couple_replacements,
    plan_items,
)
from controllers.providers.route53.zoneunit.state import (
    DesiredRecordSet,
    ProviderState,
    RecordSetState,
    ZoneChange,
    ZoneOperation,
    build_desired,
    parse_provider_state,
    parse_record_set_state,
)
from kube.objects import ObjectKey
from zonemodel.name import Fqdn

ZONE = "Z1"
KEY = RecordKey("www.example.test", "A")
OWNED = RecordSetState(ZONE, KEY)


def desired(name: str = "www", claim: str = "www", **more: Any) -> DesiredRecordSet:
    body = {
        "recordSetNamespace": "team",
        "recordSetName": claim,
        "observedGeneration": 1,
        "name": name,
        "type": "A",
        "ttl": 60,
        "a": {"addresses": ["192.0.2.1"]},
        **more,
    }
    return build_desired(UnitRecordSet.model_validate(body), Fqdn("example.test"))


def observed(*addresses: str, ttl: int = 60) -> Route53Record:
    return build_record(KEY, ttl, addresses or ("192.0.2.1",))


def plan_one(item: DesiredRecordSet, state: RecordSetState | None = None, *found: Route53Record) -> ItemPlan:
    states = {item.key: state} if state is not None else {}
    return plan_items(ZONE, [item], states, {KEY: tuple(found)} if found else {})[item.key]


def actions(plan: ItemPlan) -> list[ChangeAction]:
    return [each.action for each in plan.changes]


def test_missing_record_set_is_created_with_intent() -> None:
    plan = plan_one(desired())
    assert actions(plan) == [ChangeAction.CREATE], "UPSERT could overwrite a concurrent write"
    assert plan.pending_state is not None
    assert plan.pending_state.intent == fingerprint(observed())
    assert (plan.current_state, plan.final_state) == (None, OWNED)


def test_intent_grants_ownership_only_of_matching_record_set() -> None:
    intent = RecordSetState(ZONE, KEY, intent=fingerprint(observed()))
    assert plan_one(desired(), intent, observed()).action is ItemAction.NOOP
    assert plan_one(desired(), intent, observed("198.51.100.1")).condition == NOT_OWNED
    assert plan_one(desired(deletionRequested=True), intent, observed("198.51.100.1")).retained
    assert actions(plan_one(desired(deletionRequested=True), intent, observed())) == [ChangeAction.DELETE]


def test_drifted_record_set_is_repaired_or_deleted_as_observed() -> None:
    assert actions(plan_one(desired(), OWNED, observed(ttl=5))) == [ChangeAction.UPSERT]
    plan = plan_one(desired(deletionRequested=True), OWNED, observed("198.51.100.1", ttl=5))
    assert plan.changes[0].record == observed("198.51.100.1", ttl=5), "DELETE must use the observed values"


def test_deletion_uses_observed_alias_target() -> None:
    alias = {"dnsName": "lb.test.", "hostedZoneID": "Z9", "evaluateTargetHealth": True}
    item = desired(a=None, ttl=None, options={"alias": alias}, deletionRequested=True)
    target = {"HostedZoneId": "Z8", "DNSName": "Other.test", "EvaluateTargetHealth": False}
    found = parse_record({"Name": "www.example.test.", "Type": "A", "AliasTarget": target})
    assert plan_one(item, OWNED, found).changes[0].dump()["ResourceRecordSet"]["AliasTarget"] == target


def test_record_set_recreated_after_deletion_is_not_owned() -> None:
    done = plan_one(desired(deletionRequested=True), OWNED, observed()).final_state
    assert done is not None
    again = plan_one(desired(deletionRequested=True), done, observed())
    assert (again.action, again.retained) == (ItemAction.DELETED, True)


def test_unowned_record_set_is_not_modified() -> None:
    assert plan_one(desired(), None, observed()).condition == NOT_OWNED
    elsewhere = (
        RecordSetState("Z2", KEY),
        RecordSetState(ZONE, KEY._replace(name="api.example.test")),
        RecordSetState(ZONE, KEY._replace(type="AAAA")),
    )
    for state in elsewhere:
        assert plan_one(desired(), state, observed()).condition == NOT_OWNED, "unrelated state must not grant ownership"
    gone = plan_one(desired(deletionRequested=True), None, observed())
    assert (gone.action, gone.retained, gone.changes) == (ItemAction.DELETED, True, ())


def test_adoption_requires_existing_matching_record_set() -> None:
    adopting: dict[str, Any] = {"adoption": {"enabled": True}}
    assert plan_one(desired(**adopting)).condition == NOT_FOUND
    assert plan_one(desired(**adopting), None, observed(ttl=5)).condition == ADOPTION_MISMATCH
    assert plan_one(desired(**adopting), None, observed()).action is ItemAction.ADOPT
    assert actions(plan_one(desired(**adopting), OWNED)) == [ChangeAction.CREATE], "an owned record set is recreated"
    assert plan_one(desired(adoption={"enabled": False}), None, observed()).condition == NOT_OWNED


def test_adoption_by_targets_creates_or_updates_but_never_redirects() -> None:
    adopting: dict[str, Any] = {"adoption": {"enabled": True, "match": "Targets"}}
    assert actions(plan_one(desired(**adopting))) == [ChangeAction.CREATE]
    assert actions(plan_one(desired(**adopting), None, observed(ttl=5))) == [ChangeAction.UPSERT]
    other = parse_record({**observed().raw, "ResourceRecords": [{"Value": "203.0.113.9"}]})
    assert plan_one(desired(**adopting), None, other).condition == ADOPTION_MISMATCH
    key = observed().key
    item = replace(desired(**adopting), record=build_alias_record(key, "lb.test.", "Z1", evaluate_target_health=True))
    for name, expected in (("dualstack.lb.test.", [ChangeAction.UPSERT]), ("dualstack.other.test.", [])):
        assert (
            actions(plan_one(item, None, build_alias_record(key, name, "Z1", evaluate_target_health=False))) == expected
        )


def test_disallowed_record_set_can_only_be_deleted() -> None:
    assert plan_one(desired(allowed=False), OWNED, observed(ttl=5)).condition == NOT_ALLOWED
    assert plan_one(desired(allowed=False)).condition == NOT_ALLOWED
    assert actions(plan_one(desired(allowed=False, deletionRequested=True), OWNED, observed())) == [ChangeAction.DELETE]


def test_record_set_replaced_by_routing_policy_is_not_modified() -> None:
    routed = [parse_record({**observed().raw, "SetIdentifier": f"s{n}", "Weight": 1}) for n in (1, 2)]
    assert plan_one(desired(), OWNED, *routed).condition == HAS_ROUTING_POLICY
    for found in (routed, routed[:1]):
        gone = plan_one(desired(deletionRequested=True), OWNED, *found)
        assert (gone.action, gone.retained, gone.changes) == (ItemAction.DELETED, True, ()), (
            "the replacement is unowned"
        )
    checked = parse_record({**observed().raw, "HealthCheckId": "h"})
    assert actions(plan_one(desired(), OWNED, checked)) == [ChangeAction.UPSERT], "an added health check is drift"


def test_replacement_is_planned_with_deletion_of_same_name_and_type() -> None:
    old, new = desired(claim="old", deletionRequested=True), desired(claim="new")
    found = plan_items(ZONE, [new, old], {old.key: OWNED}, {KEY: (observed(),)})
    assert actions(found[old.key]) == [ChangeAction.DELETE]
    assert actions(found[new.key]) == [ChangeAction.CREATE]
    assert plan_items(ZONE, [desired(claim="first"), new], {}, {})[new.key].condition == DUPLICATE


def test_invalid_replacement_cancels_the_deletion_unless_it_is_disallowed() -> None:
    old = desired(claim="old", deletionRequested=True)
    for allowed, expected in ((True, []), (False, [ChangeAction.DELETE])):
        plans = plan_items(
            ZONE, [desired(claim="new", ttl=None, allowed=allowed), old], {old.key: OWNED}, {KEY: (observed(),)}
        )
        assert actions(couple_replacements(plans, ())[old.key]) == expected


def test_validation_errors_start_with_field_path() -> None:
    assert desired(ttl=None).error.startswith("ttl: is required")
    assert desired(type="TXT", a=None, txt={"values": ["ü"]}).error.startswith("txt.values[0]: ")
    assert desired(type="NS", name="*", a=None, ns={"nameServers": ["ns1.test"]}).error.startswith("name: ")
    alias = {"dnsName": "lb.test.", "hostedZoneID": "Z9", "evaluateTargetHealth": True}
    assert desired(options={"alias": alias}).error.startswith("a: must not be set with options.alias")
    assert desired(a=None, options={"alias": alias}).error.startswith("ttl: must not be set with options.alias")
    assert desired(a=None, ttl=None, options={"alias": {"dnsName": "lb.test."}}).error.startswith(
        "options.alias.hostedZoneID: "
    )
    assert desired(a=None, ttl=None, options={"alias": alias}).error == ""
    assert desired(a=None).error.startswith("a: ")
    assert desired(name="x" * 63 + ("." + "y" * 63) * 3).error.startswith("name: ")
    big = ["x" * 3900 + str(number) for number in range(9)]
    assert "32,000 characters" in desired(type="TXT", a=None, txt={"values": big}).error


def test_malformed_adoption_payloads_are_rejected() -> None:
    assert parse_adopted_zone_id(None) is None
    assert parse_adopted_zone_id({"hostedZoneId": "Z1"}) == "Z1"
    for broken in ({"hostedZoneId": "/hostedzone/Z1"}, {"hostedZoneId": "Z1\n"}, {"zone": "Z1"}):
        with pytest.raises(ValueError, match=r"^adoption\."):
            parse_adopted_zone_id(broken)
    assert parse_alias_target({}) is None
    assert parse_adoption({"enabled": True})
    assert not parse_adoption({"enabled": "true"})
    assert not parse_adoption(None)


def test_parameters_have_safe_defaults_and_report_errors() -> None:
    found = parse_parameters(None)
    assert isinstance(found, Parameters)
    assert (found.zone_creation_policy, found.zone_deletion_policy, found.same_name_zone_policy) == (
        "Create",
        "Retain",
        "Deny",
    )
    errors = parse_parameters({"zoneDeletionPolicy": "Drop", "tags": {"aws:x": "y"}, "colour": "red"})
    assert not isinstance(errors, Parameters)
    assert {each.field for each in errors} == {"spec.parameters.zoneDeletionPolicy", "spec.parameters.colour"}
    tags = parse_parameters({"tags": {"aws:x": "y", "k" * 129: "v", "long": "v" * 257}})
    assert not isinstance(tags, Parameters)
    assert len(tags) == 3


def test_provider_state_round_trips_and_ignores_malformed_fields() -> None:
    change = ZoneChange(ZoneOperation.CREATE, "Z1", "C1")
    zone_state = ProviderState(
        "ref", "Z1", "111111111111", created=True, zone_change=change, record_changes=("C2", "C3")
    )
    assert parse_provider_state(zone_state.dump()) == zone_state
    assert parse_provider_state(None) == parse_provider_state({}) == ProviderState()
    assert (
        parse_provider_state(
            {"hostedZone": "Z1", "pendingHostedZoneChange": {"operation": "?"}, "pendingRecordSetChange": []}
        )
        == ProviderState()
    )
    state = RecordSetState("Z1", KEY, intent="i", change_id="C1")
    assert parse_record_set_state(state.dump()) == state
    assert parse_record_set_state({"hostedZoneID": "Z1"}) is None
    assert ObjectKey("team", "www") == desired().key
