"""Tests for deriving Zone and RecordSet status from probe rounds."""

from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

import dns.rdatatype
import pytest

from controllers.api.condition import Reason
from controllers.api.group import RECONCILE_REQUEST
from controllers.api.provider import parse_provider
from controllers.api.record_withdrawal import ClassBinding
from controllers.api.zone_class import parse_zone_class
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit, ZoneUnitStatus, parse_zone_unit
from controllers.probe.address import Address
from controllers.probe.answer import TIMED_OUT, Answer, AnswerKind, ProbeRecord, Question, build_question
from controllers.probe.prober import ProbePlan, ProbeResult
from controllers.probe.round import ProbeRound, Server, apex_questions
from controllers.providers.external.comparison import (
    DesiredRecordSet,
    apex_name_servers,
    check_removed,
    compare_records,
    evaluate_zone_authority,
)
from controllers.providers.external.config import BINDING
from controllers.providers.external.contract import provider_manifest
from controllers.providers.external.parameters import DeletionPolicy, ProbeSettings
from controllers.providers.external.zoneunit import controller
from controllers.providers.external.zoneunit.controller import (
    ProbeTrigger,
    ReconcileContext,
    ZoneUnitReconciler,
    build_item_results,
    build_probe_plan,
    build_zone_result,
    is_valid_evidence,
)
from controllers.providers.shared.status import BasicItem, ZoneResult
from controllers.providers.shared.view import ZoneUnitView
from controllers.runtime.writes import PatchSequence
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.address import ABody
from tests.controllers.core.build import NOW, meta
from tests.controllers.providers.shared.withdrawal_data import WITHDRAWAL

DOMAIN = Fqdn("shop.test")
CLASS = ClassBinding(uid="class", generation=1)
PLAN = ProbePlan(DOMAIN, name_servers=(Address("192.0.2.11"),), stamp=ProbeTrigger(CLASS, None, frozenset()))
NO_BODY = UnitRecordSet.model_validate(
    {"recordSetNamespace": "team", "recordSetName": "www", "observedGeneration": 1, "name": "www", "type": "A"}
)
ONE = Address("192.0.2.11")
SOA, NS = apex_questions(DOMAIN)


def probed(plan: ProbePlan) -> ProbeResult:
    return ProbeResult(plan, ProbeRound(plan.domain, (), {}))


@pytest.mark.parametrize(
    "difference",
    [
        {"domain": Fqdn("former.test")},
        {"name_servers": (Address("192.0.2.12"),)},
        {"resolvers": (Address("192.0.2.53"),)},
        {"stamp": ProbeTrigger(ClassBinding(uid="other", generation=1), None, frozenset())},
        {"stamp": ProbeTrigger(ClassBinding(uid="class", generation=2), None, frozenset())},
        {"stamp": ProbeTrigger(None, None, frozenset())},
        {"stamp": None},
    ],
    ids=lambda each: str(next(iter(each.items()))),
)
def test_probe_with_different_zone_servers_or_class_is_not_evidence(
    difference: dict[str, object],
) -> None:
    assert is_valid_evidence(probed(replace(PLAN, records=(ProbeRecord("www", 1),), interval_s=10.0)), PLAN)
    assert not is_valid_evidence(probed(replace(PLAN, **difference)), PLAN)  # type: ignore[arg-type] # fields of a plan


def items(item: UnitRecordSet = NO_BODY, **change: object) -> list[list[BasicItem]]:
    return [[BasicItem(item.model_copy(update=change), item.key)]]


def test_forget_policy_completes_deletion_of_invalid_record_set() -> None:
    ctx = ReconcileContext(DOMAIN, ProbeSettings(deletion_policy=DeletionPolicy.FORGET), None)
    ((result,),) = build_item_results(ctx, items(deletion_requested=True))
    assert result.deleted
    ((kept,),) = build_item_results(ctx, items())
    assert not kept.deleted
    ((observed,),) = build_item_results(ReconcileContext(DOMAIN, ProbeSettings(), None), items(deletion_requested=True))
    assert not observed.deleted


def build_round(*servers: Server, ns: Answer, names: frozenset[str] | None = None) -> ProbeRound:
    answers = {ONE: {SOA: Answer(AnswerKind.DATA, "NOERROR", frozenset({"ns. h. 5 0 0 0 0"})), NS: ns}}
    www = Question(f"www.{DOMAIN}", dns.rdatatype.A)
    answers[ONE][www] = Answer(AnswerKind.DATA, "NOERROR", frozenset({"192.0.2.1"}), 300)
    return ProbeRound(DOMAIN, servers, answers, questions=frozenset({SOA, NS, www}), names=names)


def test_server_without_address_makes_status_unknown() -> None:
    ns = Answer(AnswerKind.DATA, "NOERROR", frozenset({"ns1.example"}))
    found = build_round(Server("ns1.example", (ONE,)), Server("gone.example", ()), ns=ns)
    www = UnitRecordSet.model_validate({**NO_BODY.dump(), "ttl": 300, "a": {"addresses": ["192.0.2.1"]}})
    ((result,),) = build_item_results(ReconcileContext(DOMAIN, ProbeSettings(), found), items(www))
    assert (result.programmed.status, result.programmed.reason) == ("Unknown", "ProviderUnavailable")
    assert result.programmed.message == "No answer from 1 of 2 servers: gone.example NOADDRESS."
    condition = evaluate_zone_authority(found)
    assert (condition.status, condition.reason) == ("Unknown", "ProviderUnavailable")
    data = build_zone_result(ReconcileContext(DOMAIN, ProbeSettings(), found)).data
    assert data is not None
    assert [(each["server"], each["answer"]) for each in data["servers"]] == [
        ("ns1.example", "NOERROR"),
        ("gone.example", "NOADDRESS"),
    ]


def test_glue_in_referral_counts_as_served() -> None:
    desired = DesiredRecordSet(Fqdn("ns.lab.shop.test"), RecordType.A, frozenset({"192.0.2.53"}), 60, ())
    referral = Answer(AnswerKind.REFERRAL, "NOERROR", frozenset({"ns.lab.shop.test"}), 300, cut="lab.shop.test")
    with_glue = replace(referral, glue=frozenset({"192.0.2.53"}))
    assert compare_records(desired, [("ns1", with_glue)], require_all=True).programmed.accepted
    assert not compare_records(desired, [("ns1", referral)], require_all=True).programmed.accepted
    assert check_removed(desired, [("ns1", with_glue)]) is not None
    assert check_removed(desired, [("ns1", referral)]) is None


def test_ttl_difference_is_reported_only_for_matching_answers() -> None:
    values = frozenset({"192.0.2.1"})
    desired = DesiredRecordSet(Fqdn("www.shop.test"), RecordType.A, values, 60, ())
    reported = [
        ("ns1", Answer(AnswerKind.DATA, "NOERROR", values, 60)),
        ("ns2", Answer(AnswerKind.DATA, "NOERROR", values, 300)),
        ("ns3", Answer(AnswerKind.DATA, "NOERROR", frozenset({"192.0.2.9"}), 300)),
        (
            "ns4",
            Answer(AnswerKind.REFERRAL, "NOERROR", frozenset({"ns.shop.test"}), 300, cut="www.shop.test", glue=values),
        ),
    ]
    message = compare_records(desired, reported, require_all=False).programmed.message
    assert message == "3 of 4 servers answer with the records. TTL: expected 60, got ns2 300."


def test_apex_servers_missing_from_zone_class_are_reported() -> None:
    ns = Answer(AnswerKind.DATA, "NOERROR", frozenset({"ns1.example", "ns2.example"}))
    found = build_round(Server("ns1.example", (ONE,)), ns=ns, names=frozenset({"ns1.example"}))
    assert evaluate_zone_authority(found).message == (
        "1 of 1 servers are authoritative for the zone. "
        "Warnings: the apex NS set includes servers that are not queried: ns2.example."
    )


@pytest.mark.parametrize(
    ("answer", "reason"),
    [
        (Answer(AnswerKind.REFERRAL, "NOERROR", frozenset({"ns.test"}), 60, cut="shop.test"), "ProviderConflict"),
        (Answer(AnswerKind.LAME, "REFUSED"), "ProviderConflict"),
        (Answer(AnswerKind.NO_DATA, "NOERROR"), "ProviderConflict"),
        (TIMED_OUT, "ProviderUnavailable"),
    ],
)
def test_lame_and_unreachable_servers_have_distinct_reasons(answer: Answer, reason: str) -> None:
    found = ProbeRound(DOMAIN, (Server("ns1", (ONE,)),), {ONE: {SOA: answer}}, questions=frozenset({SOA}))
    assert evaluate_zone_authority(found).reason == reason


@pytest.mark.parametrize(("denied", "reason"), [(True, "ExternalResourceNotFound"), (False, "ProviderUnavailable")])
def test_zone_is_not_found_only_when_parent_denies_it(denied: bool, reason: str) -> None:
    assert evaluate_zone_authority(ProbeRound(DOMAIN, (), {}, denied=denied)).reason == reason


def test_invalid_name_server_names_are_omitted() -> None:
    names = Answer(AnswerKind.DATA, "NOERROR", frozenset({"ns1.test", "n\\032s.test", "under_score.test"}))
    found = ProbeRound(DOMAIN, (Server("ns1", (ONE,)),), {ONE: {NS: names}}, questions=frozenset({NS}))
    assert apex_name_servers(found) == ("ns1.test",)


def test_pending_lines_are_kept_when_probe_is_inconclusive() -> None:
    www = NO_BODY.model_copy(update={"a": ABody(addresses=("192.0.2.1",))})
    question = build_question("www", www.type.code, DOMAIN, "")

    def reported(answer: Answer, **change: object) -> object:
        found = ProbeRound(DOMAIN, (Server("ns1", (ONE,)),), {ONE: {question: answer}}, questions=frozenset({question}))
        ((result,),) = build_item_results(ReconcileContext(DOMAIN, ProbeSettings(), found), items(www, **change))
        return result.data

    line = {"pending": ["www.shop.test. 300 IN A 192.0.2.1"]}
    assert reported(Answer(AnswerKind.NO_NAME, "NXDOMAIN")) == line
    assert reported(Answer(AnswerKind.NO_DATA, "NOERROR"), allowed=False) is None
    assert reported(Answer(AnswerKind.DATA, "NOERROR", frozenset({"192.0.2.1"}), 300)) == {"pending": []}
    assert reported(TIMED_OUT) is None
    assert reported(Answer(AnswerKind.LAME, "REFUSED")) is None


SPEC = {
    "zone": {
        "ref": {"namespace": "team", "name": "shop"},
        "observedGeneration": 1,
        "domainName": DOMAIN,
        "zoneClassRef": {"namespace": "team", "name": "outside"},
    },
    "provider": BINDING.provider.dump(),
}


def test_probe_plan_tracks_allowed_withdrawals_and_reconcile_requests() -> None:
    allowed, refused = ({**WITHDRAWAL, "claimName": name, "claimUID": name} for name in ("allowed", "refused"))
    withdrawals = [{**allowed, "allowed": True}, {**refused, "name": "secret", "allowed": False}]

    def plan(**annotations: str) -> ProbePlan:
        metadata = {"namespace": "team", "name": "shop", "annotations": annotations}
        unit = parse_zone_unit({"metadata": metadata, "spec": {**SPEC, "withdrawals": withdrawals}})
        return build_probe_plan(
            ZoneUnitView(key=unit.key, parts=(unit,), zone_class=None, provider=None), unit, ProbeSettings()
        )

    assert {each.name for each in plan().records} == {"www"}
    assert plan() == plan()
    assert plan() != plan(**{RECONCILE_REQUEST: "now"})


class FakeScheduler:
    """A scheduler that returns a probe round for the requested plan with `overrides` applied."""

    def __init__(self, **overrides: Any) -> None:
        self.overrides, self.forgotten = overrides, list[ObjectKey]()

    def request(self, zone: ObjectKey, plan: ProbePlan) -> ProbeResult:
        answers = {
            ONE: {each: Answer(AnswerKind.DATA, "NOERROR", frozenset({"ns. h. 5 0 0 0 0"})) for each in (SOA, NS)}
        }
        return ProbeResult(
            replace(plan, **self.overrides),
            ProbeRound(DOMAIN, (Server("ns1", (ONE,)),), answers, questions=frozenset({SOA, NS})),
        )

    def forget(self, zone: ObjectKey) -> None:
        self.forgotten.append(zone)


class FakeContext:
    binding = BINDING

    def wall_clock(self) -> datetime:
        return datetime(2026, 11, 30, tzinfo=UTC)


class FakeReporter:
    """A StatusReporter stub that records the zone's Programmed reasons."""

    def __init__(self) -> None:
        self.reasons: list[str] = []

    def get_status(self, part: ZoneUnit) -> ZoneUnitStatus:
        return part.status

    def requeue_after(self, *_: object) -> None: ...

    start_reconcile = forget_zone = requeue_after

    def add_finalizers(self, *_: object) -> list[PatchSequence]:
        return []

    finalize_drained = finalize = add_finalizers

    def report(self, zone: ObjectKey, parts: object, result: ZoneResult, *_: object) -> list[PatchSequence]:
        self.reasons.append(result.programmed.reason)
        return []


async def reconcile_once(
    scheduler: FakeScheduler, monkeypatch: pytest.MonkeyPatch, *, deleting: bool = False, **class_spec: Any
) -> str | None:
    """Reconcile a zone and return its Programmed reason, or None if no status was reported."""
    spec = {"provider": SPEC["provider"], "controllerName": BINDING.controller_name, **class_spec}
    zone_class = parse_zone_class({"metadata": meta("team", "outside"), "spec": spec})
    metadata = meta("team", "shop", **({"deletionTimestamp": NOW} if deleting else {}))
    view = ZoneUnitView(
        key=ObjectKey("team", "shop"),
        parts=(parse_zone_unit({"metadata": metadata, "spec": SPEC}),),
        zone_class=zone_class,
        provider=parse_provider(provider_manifest()),
        stored_class=zone_class,
    )
    monkeypatch.setattr(controller, "gather_zone_unit", lambda *_: view)
    reports = FakeReporter()
    monkeypatch.setattr(controller, "StatusReporter", lambda _: reports)
    await ZoneUnitReconciler(None, FakeContext(), scheduler).reconcile(view.key)  # type: ignore[arg-type]  # partial fakes
    return reports.reasons[0] if reports.reasons else None


async def test_probe_of_different_servers_is_ignored(monkeypatch: pytest.MonkeyPatch) -> None:
    assert await reconcile_once(FakeScheduler(stamp="older"), monkeypatch) == Reason.PROGRAMMED
    assert await reconcile_once(FakeScheduler(resolvers=(Address("192.0.2.53"),)), monkeypatch) == Reason.RECONCILING


@pytest.mark.parametrize(
    "end", [{"deleting": True}, {"controllerName": "other.example/x"}, {"parameters": {"probeInterval": "never"}}]
)
async def test_probing_stops_when_zone_is_deleted_unmanaged_or_invalid(
    end: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    scheduler = FakeScheduler()
    await reconcile_once(scheduler, monkeypatch)
    assert not scheduler.forgotten
    await reconcile_once(scheduler, monkeypatch, **end)
    assert scheduler.forgotten == [ObjectKey("team", "shop")]


def test_known_name_servers_are_kept_when_probe_times_out() -> None:
    found = ProbeRound(DOMAIN, (Server("ns1", (ONE,)),), {ONE: {NS: TIMED_OUT}}, questions=frozenset({NS}))
    assert build_zone_result(ReconcileContext(DOMAIN, ProbeSettings(), found)).name_servers is None
