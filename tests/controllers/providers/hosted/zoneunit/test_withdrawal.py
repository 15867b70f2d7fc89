"""Tests for verifying withdrawals in hosted zones."""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import dns.rdatatype
import pytest

from controllers.api.group import PROVIDERS, ZONE_CLASSES, ZONE_UNITS
from controllers.api.provider import parse_provider
from controllers.api.record_withdrawal import UnitWithdrawalStatus
from controllers.api.zone_class import parse_zone_class
from controllers.api.zone_unit import parse_zone_unit
from controllers.probe.address import Address
from controllers.probe.answer import TIMED_OUT, Answer, AnswerKind, Question
from controllers.probe.prober import ProbePlan, Prober, ProbeResult, ProbeScheduler
from controllers.probe.round import ProbeRound, Server
from controllers.providers.hosted.config import HostedConfig
from controllers.providers.hosted.registration import enable_hosted
from controllers.providers.hosted.zoneunit.snapshot import NO_REVISION, RecordKey, SnapshotEntry, SnapshotHistory
from controllers.providers.hosted.zoneunit.status import RolloutStatus
from controllers.providers.hosted.zoneunit.view import HostedView
from controllers.providers.hosted.zoneunit.withdrawal import PublishedState, WithdrawalObserver
from controllers.providers.registration import ProviderContext
from controllers.providers.shared.context import SharedInformers
from controllers.runtime.recorder import EventRecorder
from lib.kube.client import Client
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey
from lib.kube.transport import ClientConfig
from lib.zonemodel.hosted_zone import HostedRecordSet, NameServer
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType
from tests.controllers.providers.hosted.builders import DOMAIN, KEY, header, unit, zone_class
from tests.controllers.providers.shared.withdrawal_data import ADDRESS, WITHDRAWAL

ITEM = WITHDRAWAL | {"allowed": True}
SERVERS = (Server("pod-a", (Address("192.0.2.10"),)), Server("pod-b", (Address("192.0.2.11"),)))
NXDOMAIN = Answer(AnswerKind.NO_NAME, "NXDOMAIN")
SERVED = Answer(AnswerKind.DATA, "NOERROR", frozenset({ADDRESS}), 60)


class FakeScheduler(ProbeScheduler):
    """A scheduler that returns probe rounds built from `answers`."""

    def __init__(self) -> None:
        async def never(plan: ProbePlan) -> ProbeRound:
            raise AssertionError("unexpected real probe")

        probe: Callable[[ProbePlan], Awaitable[ProbeRound]] = never
        super().__init__("test", probe, lambda _: None, lambda: 0.0)
        self.plans: list[ProbePlan] = []
        self.answers: tuple[Answer, Answer] | None = None
        self.now = datetime(2026, 11, 30, 12, tzinfo=UTC)
        self.elapsed_s = 0.0
        self.probed_plan: ProbePlan | None = None

    def request(self, zone: ObjectKey, plan: ProbePlan) -> ProbeResult | None:
        self.plans.append(plan)
        if self.answers is None:
            return None
        soa = Question(DOMAIN, dns.rdatatype.SOA)
        responses = {
            server.addresses[0]: {
                Question(f"www.{DOMAIN}", RecordType.A.code): answer,
                soa: Answer(AnswerKind.DATA, "NOERROR", frozenset({"ns. h. 5 0 0 0 0"})),
            }
            for server, answer in zip(plan.servers, self.answers, strict=False)
        }
        found = ProbeRound(
            DOMAIN,
            plan.servers,
            responses,
            self.now,
            self.now,
            "x",
            started_s=self.elapsed_s,
            ended_s=self.elapsed_s,
            clock="this process",
        )
        return ProbeResult(self.probed_plan or plan, found)


class Scenario:
    """A zone with one withdrawal and two name servers."""

    def __init__(self) -> None:
        self.scheduler = FakeScheduler()
        self.watch = WithdrawalObserver(self.scheduler)
        self.results: tuple[UnitWithdrawalStatus, ...] = ()
        self.history = SnapshotHistory(digest="sha256:new", serial=5, entries={})
        self.header = header()
        self.unknown_ttl_s = 0
        self.behind: tuple[str, ...] = ()
        self.served_revision = 0
        self.view = HostedView(
            key=KEY,
            parts=(unit(spec={"withdrawals": [ITEM]}),),
            zone_class=zone_class(),
            provider=None,
            manifest=None,
            pages={},
            live=tuple(server.name for server in SERVERS),
            conflicting_zones=(),
            endpoints=SERVERS,
        )

    def publish(self, *records: HostedRecordSet) -> None:
        entries = {RecordKey(each.name, each.type): SnapshotEntry.from_record(each) for each in records}
        self.history = replace(self.history, entries=entries)

    def observe(self, *answers: Answer, after_s: float = 0.0) -> tuple[str, str]:
        """Observe the two servers' answers and return the Withdrawn status and reason."""
        self.scheduler.now += timedelta(seconds=after_s)
        self.scheduler.elapsed_s += after_s
        self.scheduler.answers = (answers[0], answers[1]) if answers else None
        self.results = self.watch.observe(
            self.view, self.view.parts[0], self._published(), self.results, self.scheduler.now
        )
        (result,) = self.results
        found = next(each for each in result.conditions if each.type == "Withdrawn")
        return found.status.value, found.reason

    def _published(self) -> PublishedState:
        rollout = RolloutStatus(len(SERVERS), 1, self.served_revision, self.behind, ())
        return PublishedState(self.header, self.history, rollout, None, self.unknown_ttl_s)

    def evidence(self) -> Any:
        (result,) = self.results
        assert result.provider is not None
        return result.provider.data


def www(*addresses: str, ttl: int = 300) -> HostedRecordSet:
    return HostedRecordSet.model_validate({"name": "www", "type": "A", "ttl": ttl, "a": {"addresses": list(addresses)}})


def test_withdrawal_is_verified_after_minimum_wait() -> None:
    scenario = Scenario()
    assert scenario.observe() == ("Unknown", "Reconciling")
    assert scenario.observe(NXDOMAIN, NXDOMAIN) == ("Unknown", "Reconciling")
    assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=60) == ("True", "Verified")
    assert [each["server"] for each in scenario.evidence()["servers"]] == ["pod-a", "pod-b"]
    assert scenario.evidence()["serial"] == 5


def test_address_that_the_zone_class_adds_overrides_clean_answers() -> None:
    scenario = Scenario()
    scenario.observe(NXDOMAIN, NXDOMAIN)
    scenario.header = replace(header(), name_servers=(NameServer(name=f"www.{DOMAIN}", addresses=(ADDRESS,)),))
    assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=60) == ("False", "StillPublished")


def test_lagging_server_that_serves_the_address_is_evidence() -> None:
    scenario = Scenario()
    scenario.behind = ("pod-a",)
    assert scenario.observe(SERVED, NXDOMAIN) == ("False", "StillPublished")


def test_nothing_is_verified_before_the_first_snapshot() -> None:
    scenario = Scenario()
    scenario.history = SnapshotHistory()
    scenario.observe(NXDOMAIN, NXDOMAIN)
    assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=60)[0] != "True"


def test_address_in_snapshot_overrides_clean_answers() -> None:
    scenario = Scenario()
    scenario.publish(www("192.0.2.7", ADDRESS, ttl=900))
    assert scenario.observe(NXDOMAIN, NXDOMAIN) == ("False", "StillPublished")
    scenario.publish(www("192.0.2.7"))
    assert scenario.observe(NXDOMAIN, NXDOMAIN) == ("Unknown", "Reconciling")
    assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=899) == ("Unknown", "Reconciling")
    assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=1) == ("True", "Verified")


@pytest.mark.parametrize("hidden_wildcard", [False, True])
def test_wait_covers_unknown_history_and_hidden_wildcards(hidden_wildcard: bool) -> None:
    scenario = Scenario()
    if hidden_wildcard:
        scenario.publish(www("192.0.2.7"), www(ADDRESS, ttl=900).model_copy(update={"name": "*"}))
    else:
        scenario.unknown_ttl_s = 900
    scenario.observe(NXDOMAIN, NXDOMAIN)
    assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=899) == ("Unknown", "Reconciling")
    assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=1) == ("True", "Verified")


def test_lagging_server_counts_as_unanswered() -> None:
    scenario = Scenario()
    scenario.behind = ("pod-b",)
    assert scenario.observe(NXDOMAIN, NXDOMAIN) == ("Unknown", "DNSProbeFailed")
    assert scenario.evidence()["servers"][0] == {
        "server": "pod-b",
        "rcode": "BEHIND",
        "observedTime": "2026-11-30T12:00:00Z",
    }
    scenario.behind = ()
    assert scenario.observe(NXDOMAIN, NXDOMAIN) == ("Unknown", "Reconciling")


@pytest.mark.parametrize(
    ("served_revision", "after_s", "is_verified"),
    [(0, 4.9, True), (0, 5, False), (1, 5, True), (0, -1, False), (NO_REVISION, 0, False)],
    ids=["brief", "stuck", "advancing", "clock stepped back", "unknown snapshot"],
)
def test_rollout_of_a_later_edit_keeps_the_verdict(served_revision: int, after_s: float, is_verified: bool) -> None:
    scenario = Scenario()
    scenario.observe(NXDOMAIN, NXDOMAIN)
    scenario.observe(NXDOMAIN, NXDOMAIN, after_s=60)
    verified = scenario.results
    scenario.history, scenario.behind = replace(scenario.history, serial=6), ("pod-b",)
    assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=2) == ("True", "Verified")
    assert scenario.results == verified

    scenario.served_revision = served_revision
    expected = ("True", "Verified") if is_verified else ("Unknown", "DNSProbeFailed")
    assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=after_s) == expected


def test_served_address_or_timeout_overrides_clean_snapshot() -> None:
    scenario = Scenario()
    assert scenario.observe(NXDOMAIN, SERVED) == ("False", "StillPublished")
    assert scenario.observe(NXDOMAIN, TIMED_OUT) == ("Unknown", "DNSProbeFailed")


def test_verification_requires_live_servers_and_known_snapshot() -> None:
    scenario = Scenario()
    scenario.history = SnapshotHistory(digest="sha256:new", entries=None)
    assert scenario.observe(NXDOMAIN, NXDOMAIN) == ("Unknown", "DNSProbeFailed")
    scenario.view = replace(scenario.view, endpoints=())
    scenario.history = SnapshotHistory(digest="sha256:new", entries={})
    assert scenario.observe(NXDOMAIN, NXDOMAIN) == ("Unknown", "Reconciling")


def test_probe_of_different_domain_or_servers_is_ignored() -> None:
    scenario = Scenario()
    scenario.observe(NXDOMAIN, NXDOMAIN)
    (plan,) = scenario.scheduler.plans
    for other in (
        replace(plan, domain=Fqdn("former.test")),
        replace(plan, servers=SERVERS[:1]),
        replace(plan, stamp=None),
    ):
        scenario.scheduler.probed_plan = other
        assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=3600) == ("Unknown", "Reconciling")
    scenario.scheduler.probed_plan = replace(plan, timeout_s=1.0)
    assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=3600) == ("True", "Verified")


def test_new_probe_is_triggered_only_when_removal_has_rolled_out() -> None:
    scenario = Scenario()
    scenario.publish(www(ADDRESS))
    scenario.observe(SERVED, SERVED)
    scenario.publish()
    scenario.behind = ("pod-a",)
    scenario.observe(SERVED, SERVED)
    given, behind = scenario.scheduler.plans
    assert given == behind
    scenario.behind = ()
    scenario.observe(SERVED, SERVED)
    assert scenario.scheduler.plans[-1] != given
    scenario.behind = ("pod-b",)
    scenario.observe(NXDOMAIN, NXDOMAIN)
    assert scenario.scheduler.plans[-1] == scenario.scheduler.plans[-2]


def test_edit_by_the_same_leader_keeps_the_progress() -> None:
    scenario = Scenario()
    scenario.observe(NXDOMAIN, NXDOMAIN)
    scenario.history = replace(scenario.history, serial=6)
    assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=60) == ("True", "Verified")


@pytest.mark.parametrize("published", [False, True])
def test_progress_survives_leader_change_unless_zone_was_republished(published: bool) -> None:
    """Guard against another leader having briefly published the address, which resolvers may have cached."""
    scenario = Scenario()
    scenario.observe(NXDOMAIN, NXDOMAIN)
    assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=30) == ("Unknown", "Reconciling")
    scenario.watch = WithdrawalObserver(scenario.scheduler)
    if published:
        scenario.history = replace(scenario.history, serial=8)
    assert scenario.observe(after_s=10) == ("Unknown", "Reconciling")
    assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=20) == (
        ("Unknown", "Reconciling") if published else ("True", "Verified")
    )
    assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=59)[0] == ("Unknown" if published else "True")
    assert scenario.observe(NXDOMAIN, NXDOMAIN, after_s=1) == ("True", "Verified")


def test_disallowed_withdrawal_is_not_probed() -> None:
    scenario = Scenario()
    scenario.view = replace(scenario.view, parts=(unit(spec={"withdrawals": [{**ITEM, "allowed": False}]}),))
    assert scenario.observe(NXDOMAIN, NXDOMAIN) == ("Unknown", "Reconciling")
    assert scenario.scheduler.plans == []


def provider_context(client: Client) -> ProviderContext:
    informers = SharedInformers(
        Informer(client, PROVIDERS, parse_provider),
        Informer(client, ZONE_CLASSES, parse_zone_class),
        Informer(client, ZONE_UNITS, parse_zone_unit),
    )
    return ProviderContext(client, informers, EventRecorder(client, "test"))


async def test_probe_clock_is_shared_across_terms_but_not_managers(monkeypatch: pytest.MonkeyPatch) -> None:
    plan, clocks = ProbePlan(DOMAIN, servers=(Server("pod", ()),)), list[str]()
    probers: list[Prober] = []
    monkeypatch.setattr("controllers.providers.hosted.wiring.lead", lambda *args: probers.append(args[2]))
    async with Client(ClientConfig("http://127.0.0.1:9"), field_manager="test") as client:
        attached, other = (enable_hosted(HostedConfig("dns")).attach(provider_context(client)) for _ in range(2))
        for each in (attached, attached, other):
            each.lead()
            clocks.append((await probers[-1].probe(plan)).clock)
    assert clocks[0] == clocks[1] != clocks[2]
