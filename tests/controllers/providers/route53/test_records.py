"""Tests for planning Route 53 changes and parsing payloads and provider state."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import Reason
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
    parse_alias_target,
    parse_parameters,
)
from controllers.providers.route53.records import Route53Records
from controllers.providers.route53.state import Route53Format
from controllers.providers.shared.api import parse_adoption
from controllers.providers.shared.lifecycle.model import Item
from controllers.providers.shared.lifecycle.plan import (
    ADOPTION_DIFFERS,
    DUPLICATE,
    NEVER_PUBLISHED,
    NOT_ALLOWED,
    NOTHING_TO_ADOPT,
    Plan,
)
from controllers.providers.shared.lifecycle.state import (
    NO_RECORDS,
    Intent,
    RecordSetState,
    Stored,
    StoredZone,
    ZoneChange,
    ZoneOperation,
    ZoneState,
)
from lib.zonemodel.name import Fqdn
from tests.controllers.providers.shared.planning import plan_all

ZONE = "Z1"
KEY = RecordKey("www.example.test", "A")
OWNED = RecordSetState(ZONE, (KEY.id,))
CODEC, FORMAT = Route53Records(), Route53Format()


def desired(name: str = "www", claim: str = "www", **more: Any) -> Item:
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
    return CODEC.convert(UnitRecordSet.model_validate(body), Fqdn("example.test"))


def observed(*addresses: str, ttl: int = 60) -> Route53Record:
    return build_record(KEY, ttl, addresses or ("192.0.2.1",))


def plan_one(item: Item, state: RecordSetState | None = None, *found: Route53Record) -> Plan:
    states = {item.key: state} if state is not None else {}
    return plan_all(CODEC, [item], states, found)[0]


def actions(plan: Plan) -> list[ChangeAction]:
    return [each.action for each in plan.change.request] if plan.change else []


def is_conflict(plan: Plan) -> bool:
    return plan.blocked is not None and plan.blocked.reason is Reason.PROVIDER_CONFLICT and plan.change is None


def is_retained(plan: Plan) -> bool:
    return plan.is_deleted and bool(plan.foreign)


def load(fields: dict[str, Any]) -> RecordSetState:
    return FORMAT.load_record_set(desired(), Stored(state=fields))


def test_missing_record_set_is_created_with_intent() -> None:
    plan = plan_one(desired())
    assert actions(plan) == [ChangeAction.CREATE], "UPSERT could overwrite a concurrent write"
    assert plan.change is not None
    assert plan.change.created == (fingerprint(observed()),)
    assert plan.state.is_empty


def test_intent_grants_ownership_only_of_matching_record_set() -> None:
    intent = RecordSetState(ZONE, intent=Intent((fingerprint(observed()),)))
    assert plan_one(desired(), intent, observed()).is_done
    assert is_conflict(plan_one(desired(), intent, observed("198.51.100.1")))
    assert is_retained(plan_one(desired(deletionRequested=True), intent, observed("198.51.100.1")))
    assert actions(plan_one(desired(deletionRequested=True), intent, observed())) == [ChangeAction.DELETE]


def test_drifted_record_set_is_repaired_or_deleted_as_observed() -> None:
    assert actions(plan_one(desired(), OWNED, observed(ttl=5))) == [ChangeAction.UPSERT]
    plan = plan_one(desired(deletionRequested=True), OWNED, observed("198.51.100.1", ttl=5))
    assert plan.change is not None
    assert plan.change.request[0].record == observed("198.51.100.1", ttl=5), "DELETE must use the observed values"


def test_deletion_uses_observed_alias_target() -> None:
    alias = {"dnsName": "lb.test.", "hostedZoneID": "Z9", "evaluateTargetHealth": True}
    item = desired(a=None, ttl=None, options={"alias": alias}, deletionRequested=True)
    target = {"HostedZoneId": "Z8", "DNSName": "Other.test", "EvaluateTargetHealth": False}
    found = parse_record({"Name": "www.example.test.", "Type": "A", "AliasTarget": target})
    change = plan_one(item, OWNED, found).change
    assert change is not None
    assert change.request[0].dump()["ResourceRecordSet"]["AliasTarget"] == target


def test_record_set_recreated_after_deletion_is_not_owned() -> None:
    stored = FORMAT.dump_record_set(desired(), RecordSetState(ZONE, change_id="C1"))
    assert is_retained(plan_one(desired(deletionRequested=True), load(dict(stored.state)), observed()))


def test_unowned_record_set_is_not_modified() -> None:
    assert is_conflict(plan_one(desired(), None, observed()))
    elsewhere = (
        RecordSetState("Z2", (KEY.id,)),
        load({"hostedZoneID": ZONE, "name": "api.example.test", "type": "A"}),
        load({"hostedZoneID": ZONE, "name": KEY.name, "type": "AAAA"}),
    )
    for state in elsewhere:
        assert is_conflict(plan_one(desired(), state, observed())), "unrelated state must not grant ownership"
    gone = plan_one(desired(deletionRequested=True), None, observed())
    assert is_retained(gone)


def test_adoption_requires_existing_matching_record_set() -> None:
    adopting: dict[str, Any] = {"adoption": {"enabled": True}}
    assert plan_one(desired(**adopting)).blocked == NOTHING_TO_ADOPT
    assert plan_one(desired(**adopting), None, observed(ttl=5)).blocked == ADOPTION_DIFFERS
    assert plan_one(desired(**adopting), None, observed()).adopts
    assert actions(plan_one(desired(**adopting), OWNED)) == [ChangeAction.CREATE], "an owned record set is recreated"
    assert is_conflict(plan_one(desired(adoption={"enabled": False}), None, observed()))


def test_adoption_by_targets_creates_or_updates_but_never_redirects() -> None:
    adopting: dict[str, Any] = {"adoption": {"enabled": True, "match": "Targets"}}
    assert actions(plan_one(desired(**adopting))) == [ChangeAction.CREATE]
    assert actions(plan_one(desired(**adopting), None, observed(ttl=5))) == [ChangeAction.UPSERT]
    other = parse_record({**observed().raw, "ResourceRecords": [{"Value": "203.0.113.9"}]})
    assert plan_one(desired(**adopting), None, other).blocked == ADOPTION_DIFFERS
    key = observed().key
    item = replace(desired(**adopting), desired=build_alias_record(key, "lb.test.", "Z1", evaluate_target_health=True))
    for name, expected in (("dualstack.lb.test.", [ChangeAction.UPSERT]), ("dualstack.other.test.", [])):
        assert (
            actions(plan_one(item, None, build_alias_record(key, name, "Z1", evaluate_target_health=False))) == expected
        )


def test_disallowed_record_set_can_only_be_deleted() -> None:
    assert plan_one(desired(allowed=False), OWNED, observed(ttl=5)).blocked == NOT_ALLOWED
    assert plan_one(desired(allowed=False)).blocked == NEVER_PUBLISHED
    assert actions(plan_one(desired(allowed=False, deletionRequested=True), OWNED, observed())) == [ChangeAction.DELETE]


def test_record_set_replaced_by_routing_policy_is_not_modified() -> None:
    routed = [parse_record({**observed().raw, "SetIdentifier": f"s{n}", "Weight": 1}) for n in (1, 2)]
    assert is_conflict(plan_one(desired(), OWNED, *routed))
    for found in (routed, routed[:1]):
        gone = plan_one(desired(deletionRequested=True), OWNED, *found)
        assert gone.is_deleted, "the replacement is unowned"
    checked = parse_record({**observed().raw, "HealthCheckId": "h"})
    assert actions(plan_one(desired(), OWNED, checked)) == [ChangeAction.UPSERT], "an added health check is drift"


def test_replacement_is_planned_with_deletion_of_same_name_and_type() -> None:
    old, new = desired(claim="old", deletionRequested=True), desired(claim="new")
    found = plan_all(CODEC, [new, old], {old.key: OWNED}, [observed()])
    assert [actions(each) for each in found] == [[ChangeAction.CREATE], [ChangeAction.DELETE]]
    assert all(each.is_atomic for each in found)
    assert plan_all(CODEC, [desired(claim="first"), new], {}, [])[1].blocked == DUPLICATE


def test_invalid_replacement_cancels_the_deletion_unless_it_is_disallowed() -> None:
    old = desired(claim="old", deletionRequested=True)
    for allowed, expected in ((True, []), (False, [ChangeAction.DELETE])):
        plans = plan_all(CODEC, [desired(claim="new", ttl=None, allowed=allowed), old], {old.key: OWNED}, [observed()])
        assert actions(plans[1]) == expected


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
    stored = {
        "callerReference": "ref",
        "hostedZone": {"id": "Z1", "account": "111111111111", "created": True},
        "pendingHostedZoneChange": {"operation": "CreateHostedZone", "hostedZoneID": "Z1", "changeID": "C1"},
        "pendingRecordSetChange": {"changeIDs": ["C2", "C3"]},
    }
    state = ZoneState("Z1", "111111111111", True, "ref", ZoneChange(ZoneOperation.CREATE, "C1"), ("C2", "C3"))
    assert FORMAT.load_zone(StoredZone(unit_state=stored)) == state
    assert FORMAT.dump_zone(state, {}).unit_state == stored
    malformed = {"hostedZone": "Z1", "pendingHostedZoneChange": {"operation": "?"}, "pendingRecordSetChange": []}
    assert FORMAT.load_zone(StoredZone(unit_state=malformed)) == ZoneState()
    owned = {"hostedZoneID": "Z1", "name": KEY.name, "type": "A"}
    assert load(owned) == OWNED
    for fields in (owned, {**owned, "intent": "i"}, {**owned, "intent": "nothing", "change": "C1"}):
        assert FORMAT.dump_record_set(desired(), load(fields)).state == fields
    assert load({"hostedZoneID": "Z1"}) == NO_RECORDS


def test_upsert_counts_twice_against_the_limits() -> None:
    create, update = plan_one(desired()).change, plan_one(desired(), OWNED, observed(ttl=5)).change
    assert create is not None
    assert update is not None
    assert (create.size.records, create.size.characters) == (1, len("192.0.2.1"))
    assert update.size == create.size + create.size
