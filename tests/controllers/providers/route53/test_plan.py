"""Whose a record set is, decided from what is wanted, noted and there."""

from __future__ import annotations

from typing import Any

import pytest

from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.route53.codec import (
    ChangeAction,
    RecordKey,
    Route53Record,
    build_record,
    fingerprint,
    parse_record,
)
from controllers.providers.route53.contract import (
    Parameters,
    is_adoption_enabled,
    parse_adopted_zone_id,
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
OURS = RecordSetState(ZONE, KEY)


def want(name: str = "www", claim: str = "www", **more: Any) -> DesiredRecordSet:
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


def there(*addresses: str, ttl: int = 60) -> Route53Record:
    return build_record(KEY, ttl, addresses or ("192.0.2.1",))


def decide(subject: DesiredRecordSet, mark: RecordSetState | None = None, *found: Route53Record) -> ItemPlan:
    marks = {subject.key: mark} if mark is not None else {}
    return plan_items(ZONE, [subject], marks, {KEY: tuple(found)} if found else {})[subject.key]


def actions(decision: ItemPlan) -> list[ChangeAction]:
    return [each.action for each in decision.changes]


def test_what_is_not_there_is_created_with_its_intent_noted_first() -> None:
    decision = decide(want())
    assert actions(decision) == [ChangeAction.CREATE], (
        "never an UPSERT, which would take what came to be there meanwhile"
    )
    assert decision.pending_state is not None
    assert decision.pending_state.intent == fingerprint(there())
    assert (decision.current_state, decision.final_state) == (None, OURS)


def test_an_intent_makes_ours_what_is_as_it_was_meant_and_nothing_else() -> None:
    intent = RecordSetState(ZONE, KEY, intent=fingerprint(there()))
    assert decide(want(), intent, there()).action is ItemAction.NOOP
    assert decide(want(), intent, there("198.51.100.1")).condition == NOT_OWNED
    assert decide(want(deletionRequested=True), intent, there("198.51.100.1")).retained
    assert actions(decide(want(deletionRequested=True), intent, there())) == [ChangeAction.DELETE]


def test_what_is_ours_is_healed_and_deleted_as_it_is_there() -> None:
    assert actions(decide(want(), OURS, there(ttl=5))) == [ChangeAction.UPSERT]
    decision = decide(want(deletionRequested=True), OURS, there("198.51.100.1", ttl=5))
    assert decision.changes[0].record == there("198.51.100.1", ttl=5), "a deletion names what is there"


def test_a_deletion_names_the_alias_target_that_is_there() -> None:
    alias = {"dnsName": "lb.test.", "hostedZoneID": "Z9", "evaluateTargetHealth": True}
    subject = want(a=None, ttl=None, options={"alias": alias}, deletionRequested=True)
    target = {"HostedZoneId": "Z8", "DNSName": "Other.test", "EvaluateTargetHealth": False}
    found = parse_record({"Name": "www.example.test.", "Type": "A", "AliasTarget": target})
    assert decide(subject, OURS, found).changes[0].dump()["ResourceRecordSet"]["AliasTarget"] == target


def test_a_deletion_that_was_done_owns_nothing_any_more() -> None:
    done = decide(want(deletionRequested=True), OURS, there()).final_state
    assert done is not None
    again = decide(want(deletionRequested=True), done, there())
    assert (again.action, again.retained) == (ItemAction.DELETED, True)


def test_what_others_have_is_left_alone() -> None:
    assert decide(want(), None, there()).condition == NOT_OWNED
    elsewhere = (
        RecordSetState("Z2", KEY),
        RecordSetState(ZONE, KEY._replace(name="api.example.test")),
        RecordSetState(ZONE, KEY._replace(type="AAAA")),
    )
    for mark in elsewhere:
        assert decide(want(), mark, there()).condition == NOT_OWNED, "a mark of another record set says nothing"
    gone = decide(want(deletionRequested=True), None, there())
    assert (gone.action, gone.retained, gone.changes) == (ItemAction.DELETED, True, ())


def test_adoption_takes_what_is_the_same_and_creates_nothing() -> None:
    adopting: dict[str, Any] = {"adoption": {"enabled": True}}
    assert decide(want(**adopting)).condition == NOT_FOUND
    assert decide(want(**adopting), None, there(ttl=5)).condition == ADOPTION_MISMATCH
    assert decide(want(**adopting), None, there()).action is ItemAction.ADOPT
    assert actions(decide(want(**adopting), OURS)) == [ChangeAction.CREATE], "what is ours already is healed"
    assert decide(want(adoption={"enabled": False}), None, there()).condition == NOT_OWNED


def test_policies_hold_what_is_there() -> None:
    assert decide(want(allowed=False), OURS, there(ttl=5)).condition == NOT_ALLOWED
    assert decide(want(allowed=False)).condition == NOT_ALLOWED
    assert actions(decide(want(allowed=False, deletionRequested=True), OURS, there())) == [ChangeAction.DELETE]


def test_routing_policies_are_left_alone_even_where_ours_was() -> None:
    routed = [parse_record({**there().raw, "SetIdentifier": f"s{n}", "Weight": 1}) for n in (1, 2)]
    assert decide(want(), OURS, *routed).condition == HAS_ROUTING_POLICY
    for found in (routed, routed[:1]):
        gone = decide(want(deletionRequested=True), OURS, *found)
        assert (gone.action, gone.retained, gone.changes) == (ItemAction.DELETED, True, ()), "what is there is not ours"
    checked = parse_record({**there().raw, "HealthCheckId": "h"})
    assert actions(decide(want(), OURS, checked)) == [ChangeAction.UPSERT], "a setting that somebody added is drift"


def test_two_items_of_one_name_and_type_do_not_fight() -> None:
    old, new = want(claim="old", deletionRequested=True), want(claim="new")
    found = plan_items(ZONE, [new, old], {old.key: OURS}, {KEY: (there(),)})
    assert actions(found[old.key]) == [ChangeAction.DELETE]
    assert found[new.key].condition == DUPLICATE


def test_faults_are_named_by_their_field() -> None:
    assert want(ttl=None).error.startswith("ttl: found nothing")
    assert want(type="TXT", a=None, txt={"values": ["ü"]}).error.startswith("txt.values[0]: ")
    assert want(type="NS", name="*", a=None, ns={"nameServers": ["ns1.test"]}).error.startswith("name: ")
    alias = {"dnsName": "lb.test.", "hostedZoneID": "Z9", "evaluateTargetHealth": True}
    assert want(options={"alias": alias}).error.startswith("a: found beside options.alias")
    assert want(a=None, options={"alias": alias}).error.startswith("ttl: found beside options.alias")
    assert want(a=None, ttl=None, options={"alias": {"dnsName": "lb.test."}}).error.startswith(
        "options.alias.hostedZoneID: "
    )
    assert want(a=None, ttl=None, options={"alias": alias}).error == ""
    assert want(a=None).error.startswith("a: ")
    assert want(name="x" * 63 + ("." + "y" * 63) * 3).error.startswith("name: ")
    big = ["x" * 3900 + str(number) for number in range(9)]
    assert "32,000 characters" in want(type="TXT", a=None, txt={"values": big}).error


def test_payloads_that_cannot_be_read_are_told() -> None:
    assert parse_adopted_zone_id(None) is None
    assert parse_adopted_zone_id({"hostedZoneId": "Z1"}) == "Z1"
    for broken in ({"hostedZoneId": "/hostedzone/Z1"}, {"hostedZoneId": "Z1\n"}, {"zone": "Z1"}):
        with pytest.raises(ValueError, match=r"^adoption\."):
            parse_adopted_zone_id(broken)
    assert parse_alias_target({}) is None
    assert is_adoption_enabled({"enabled": True})
    assert not is_adoption_enabled({"enabled": "true"})
    assert not is_adoption_enabled(None)


def test_parameters_have_the_defaults_of_safety_and_name_their_faults() -> None:
    found = parse_parameters(None)
    assert isinstance(found, Parameters)
    assert (found.zone_creation_policy, found.zone_deletion_policy, found.same_name_zone_policy) == (
        "Create",
        "Retain",
        "Deny",
    )
    faults = parse_parameters({"zoneDeletionPolicy": "Drop", "tags": {"aws:x": "y"}, "colour": "red"})
    assert not isinstance(faults, Parameters)
    assert {each.field for each in faults} == {"spec.parameters.zoneDeletionPolicy", "spec.parameters.colour"}
    tags = parse_parameters({"tags": {"aws:x": "y", "k" * 129: "v", "long": "v" * 257}})
    assert not isinstance(tags, Parameters)
    assert len(tags) == 3


def test_notes_are_read_as_they_were_written_and_doubt_is_nothing() -> None:
    change = ZoneChange(ZoneOperation.CREATE, "Z1", "C1")
    notes = ProviderState("ref", "Z1", "111111111111", created=True, zone_change=change, record_changes=("C2", "C3"))
    assert parse_provider_state(notes.dump()) == notes
    assert parse_provider_state(None) == parse_provider_state({}) == ProviderState()
    assert (
        parse_provider_state(
            {"hostedZone": "Z1", "pendingHostedZoneChange": {"operation": "?"}, "pendingRecordSetChange": []}
        )
        == ProviderState()
    )
    mark = RecordSetState("Z1", KEY, intent="i", change_id="C1")
    assert parse_record_set_state(mark.dump()) == mark
    assert parse_record_set_state({"hostedZoneID": "Z1"}) is None
    assert ObjectKey("team", "www") == want().key
