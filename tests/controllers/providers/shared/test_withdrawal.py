"""Tests for withdrawal verification, using a fake clock."""

from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from controllers.api.record_withdrawal import ClassBinding, UnitWithdrawal, UnitWithdrawalStatus
from controllers.providers.shared.ttl_history import MAX_ADDRESSES, TtlHistory
from controllers.providers.shared.withdrawal import (
    MAX_EVIDENCE_AGE_S,
    Evidence,
    ServerObservation,
    WithdrawalObservation,
    build_withdrawal_status,
    build_withdrawal_statuses,
)
from tests.controllers.providers.shared.withdrawal_data import WITHDRAWAL

CLASS = ClassBinding(uid="class", generation=1)
ITEM = UnitWithdrawal.model_validate(WITHDRAWAL)
WAIVER = {
    "namespace": "team",
    "name": "release",
    "uid": "w-1",
    "specDigest": "sha256:" + "0" * 64,
    "reservationRef": {"group": "g.example", "kind": "Hold", "name": "h", "uid": "r-1"},
}
CLEAN = (ServerObservation("ns1", "NXDOMAIN", True), ServerObservation("ns2", "NOERROR", True))
TIMEOUT = (ServerObservation("ns1", "NXDOMAIN", True), ServerObservation("ns2", "TIMEOUT", False))


def serving(ttl_s: int) -> tuple[ServerObservation, ...]:
    return (
        ServerObservation("ns1", "NXDOMAIN", True),
        ServerObservation("ns2", "NOERROR", True, serves_address=True, ttl_s=ttl_s),
    )


@dataclass
class Scenario:
    """One withdrawal observed repeatedly. `result` is its status after a serialization round trip."""

    item: UnitWithdrawal = ITEM
    zone_class: ClassBinding = CLASS
    now: datetime = field(default_factory=lambda: datetime(2026, 11, 30, 12, tzinfo=UTC))
    elapsed_s: float = 5000.0
    clock: str = "first process"
    result: UnitWithdrawalStatus | None = None

    def observe(
        self, answers: tuple[ServerObservation, ...] | None, after_s: float = 0.0, took_s: float = 1.0
    ) -> Scenario:
        self.now += timedelta(seconds=after_s)
        self.elapsed_s += after_s
        started, self.now = self.now, self.now + timedelta(seconds=took_s)
        started_s, self.elapsed_s = self.elapsed_s, self.elapsed_s + took_s
        observation = None
        if answers is not None:
            observation = WithdrawalObservation(answers, started, self.now, 7, started_s, self.elapsed_s, self.clock)
        result = build_withdrawal_status(self.item, self.result, self.zone_class, observation, self.now)
        self.result = UnitWithdrawalStatus.model_validate(result.dump())
        assert build_withdrawal_status(self.item, self.result, self.zone_class, observation, self.now) == self.result
        return self

    def condition(self, kind: str) -> tuple[str, str]:
        assert self.result is not None
        found = next(each for each in self.result.conditions if each.type == kind)
        assert found.observed_generation == 1
        return found.status.value, found.reason

    @property
    def withdrawn(self) -> tuple[str, str]:
        return self.condition("Withdrawn")

    @property
    def ready(self) -> tuple[str, str]:
        return self.condition("Ready")


def test_status_is_unknown_before_first_probe() -> None:
    scenario = Scenario().observe(None)
    assert (scenario.withdrawn, scenario.ready) == (("Unknown", "Reconciling"), ("False", "NotWithdrawn"))


def test_verification_requires_two_clean_probes_60_seconds_apart() -> None:
    scenario = Scenario().observe(CLEAN)
    assert (scenario.withdrawn, scenario.ready) == (("Unknown", "Reconciling"), ("False", "NotWithdrawn"))
    assert scenario.observe(CLEAN, after_s=59.9).withdrawn == ("Unknown", "Reconciling")
    scenario.observe(CLEAN, after_s=0.1)
    assert (scenario.withdrawn, scenario.ready) == (("True", "Verified"), ("True", "Withdrawn"))
    assert scenario.observe(CLEAN, after_s=10).withdrawn == ("True", "Verified")


@pytest.mark.parametrize(("seen_s", "wait_s"), [(0, 60), (30, 60), (600, 600), (3600, 3600), (86_400, 86_400)])
def test_wait_is_the_ttl_but_at_least_a_minute(seen_s: int, wait_s: int) -> None:
    scenario = Scenario().observe(serving(seen_s))
    assert (scenario.withdrawn, scenario.ready) == (("False", "StillPublished"), ("False", "NotWithdrawn"))
    scenario.observe(CLEAN)
    assert scenario.observe(CLEAN, after_s=wait_s - 2).withdrawn == ("Unknown", "Reconciling")
    assert scenario.observe(CLEAN, after_s=1).withdrawn == ("True", "Verified")


def test_wait_runs_from_end_of_first_probe_to_start_of_second() -> None:
    scenario = Scenario().observe(CLEAN, took_s=30)
    assert scenario.observe(CLEAN, after_s=40, took_s=30).withdrawn == ("Unknown", "Reconciling")
    assert scenario.observe(CLEAN, after_s=0).withdrawn == ("True", "Verified")


def test_timeout_blocks_verification_but_keeps_progress() -> None:
    scenario = Scenario().observe(CLEAN).observe(TIMEOUT, after_s=60)
    assert (scenario.withdrawn, scenario.ready) == (("Unknown", "DNSProbeFailed"), ("False", "DNSProbeFailed"))
    assert scenario.observe(CLEAN, after_s=1).withdrawn == ("True", "Verified")
    # Even a verified withdrawal is not Ready while a server is unreachable.
    assert scenario.observe(TIMEOUT).ready == ("False", "DNSProbeFailed")


def test_republished_address_resets_verification() -> None:
    scenario = Scenario().observe(CLEAN).observe(CLEAN, after_s=60).observe(serving(120), after_s=60)
    assert (scenario.withdrawn, scenario.ready) == (("False", "StillPublished"), ("False", "NotWithdrawn"))
    assert scenario.observe(CLEAN).observe(CLEAN, after_s=100).withdrawn == ("Unknown", "Reconciling")
    assert scenario.observe(CLEAN, after_s=20).withdrawn == ("True", "Verified")


def test_served_address_takes_precedence_over_timeout() -> None:
    scenario = Scenario().observe((*serving(60), ServerObservation("ns3", "TIMEOUT", False)))
    assert scenario.withdrawn == ("False", "StillPublished")


def test_probe_without_servers_fails() -> None:
    assert Scenario().observe(()).observe((), after_s=3600).withdrawn == ("Unknown", "DNSProbeFailed")


def test_new_name_server_resets_verification() -> None:
    scenario = Scenario().observe(CLEAN)
    more = (*CLEAN, ServerObservation("ns3", "NXDOMAIN", True))
    assert scenario.observe(more, after_s=60).withdrawn == ("Unknown", "Reconciling")
    assert scenario.observe(more, after_s=60).withdrawn == ("True", "Verified")
    assert scenario.observe(CLEAN).withdrawn == ("True", "Verified")


@pytest.mark.parametrize("change", [{"claim_uid": "u-2"}, {"claim_generation": 2}])
def test_claim_uid_or_generation_change_resets_verification(change: dict[str, Any]) -> None:
    scenario = Scenario().observe(CLEAN)
    scenario.item = ITEM.model_copy(update=change)
    later = scenario.now + timedelta(hours=2)
    seen = WithdrawalObservation(
        CLEAN, later, later, None, scenario.elapsed_s + 7200, scenario.elapsed_s + 7200, scenario.clock
    )
    result = build_withdrawal_status(scenario.item, scenario.result, CLASS, seen, later)
    assert [each.reason for each in result.conditions if each.type == "Withdrawn"] == ["Reconciling"]


def test_one_probe_is_not_counted_twice_when_clock_steps_back() -> None:
    scenario = Scenario()
    back = scenario.now - timedelta(hours=2)
    scenario.result = build_withdrawal_status(
        ITEM, None, CLASS, WithdrawalObservation(CLEAN, scenario.now, back), scenario.now
    )
    assert scenario.withdrawn == ("Unknown", "Reconciling")
    assert (
        build_withdrawal_status(
            ITEM, scenario.result, CLASS, WithdrawalObservation(CLEAN, scenario.now, back), scenario.now
        )
        == scenario.result
    )


@pytest.mark.parametrize("jump", [timedelta(days=1), timedelta(days=-1)])
def test_wall_clock_jump_does_not_affect_verification(jump: timedelta) -> None:
    scenario = Scenario().observe(CLEAN)
    scenario.now += jump
    assert scenario.observe(CLEAN, after_s=59).withdrawn == ("Unknown", "Reconciling")
    assert scenario.observe(CLEAN, after_s=1).withdrawn == ("True", "Verified")


def test_restart_resets_only_incomplete_verification() -> None:
    scenario = Scenario().observe(serving(600)).observe(CLEAN)
    scenario.clock, scenario.elapsed_s = "second process", scenario.elapsed_s + 10_000
    assert scenario.observe(CLEAN, after_s=3600).withdrawn == ("Unknown", "Reconciling")
    assert scenario.observe(CLEAN, after_s=598).withdrawn == ("Unknown", "Reconciling")
    assert scenario.observe(CLEAN, after_s=2).withdrawn == ("True", "Verified")
    scenario.clock, scenario.elapsed_s = "third process", 3.0
    assert scenario.observe(CLEAN).withdrawn == ("True", "Verified")
    assert scenario.observe(serving(60)).withdrawn == ("False", "StillPublished")


def test_state_stays_small_with_many_servers() -> None:
    many = tuple(ServerObservation(f"ns{number}.a-long-name.example", "NXDOMAIN", True) for number in range(500))
    scenario = Scenario().observe(many)
    assert scenario.result is not None
    assert scenario.result.provider is not None
    assert len(str(scenario.result.provider.state)) < 300
    assert scenario.observe(many, after_s=60).withdrawn == ("True", "Verified")
    assert scenario.observe((*many, ServerObservation("new", "NXDOMAIN", True)), after_s=60).withdrawn == (
        "Unknown",
        "Reconciling",
    )


@pytest.mark.parametrize(
    ("rcode", "meaning"),
    [
        ("CHAIN", "CHAIN: the CNAME chain is too long."),
        ("NOADDRESS", "NOADDRESS: the server has no address."),
        ("NOTASKED", "NOTASKED: the server was not queried."),
        ("SERVFAIL", "ns9 SERVFAIL."),
    ],
)
def test_message_explains_failure_code(rcode: str, meaning: str) -> None:
    scenario = Scenario().observe((*CLEAN, ServerObservation("ns9", rcode, answered=False)))
    assert scenario.withdrawn == ("Unknown", "DNSProbeFailed")
    assert scenario.result is not None
    message = scenario.result.conditions[0].message
    assert message.startswith(f"1 of 3 servers gave no answer: ns9 {rcode}.")
    assert message.endswith(meaning)


@pytest.mark.parametrize("other", [ClassBinding(uid="other", generation=1), ClassBinding(uid="class", generation=2)])
def test_zone_class_change_resets_verification(other: ClassBinding) -> None:
    scenario = Scenario().observe(CLEAN)
    scenario.zone_class = other
    assert scenario.observe(CLEAN, after_s=3600).withdrawn == ("Unknown", "Reconciling")
    assert scenario.result is not None
    assert scenario.result.zone_class == other


def test_unaccepted_withdrawal_is_not_verified() -> None:
    scenario = Scenario(ITEM.model_copy(update={"allowed": False})).observe(CLEAN).observe(CLEAN, after_s=60)
    assert (scenario.withdrawn, scenario.ready) == (("Unknown", "Reconciling"), ("False", "NotAccepted"))


def test_waiver_releases_unverified_address() -> None:
    waived = UnitWithdrawal.model_validate({**ITEM.dump(), "waiver": WAIVER})
    for answers in (serving(60), TIMEOUT, CLEAN, ()):
        scenario = Scenario(waived).observe(answers)
        assert scenario.ready == ("True", "OperatorAuthorizedRelease")
        assert scenario.condition("OverrideAccepted") == ("True", "OperatorAuthorizedRelease")
        assert scenario.withdrawn[0] != "True"
        assert scenario.result is not None
        assert scenario.result.waiver == waived.waiver
    scenario = Scenario(waived).observe(CLEAN).observe(CLEAN, after_s=60)
    assert scenario.ready == ("True", "Withdrawn")
    scenario.item = ITEM
    scenario.observe(serving(60))
    assert scenario.ready == ("False", "NotWithdrawn")
    assert scenario.result is not None
    assert {each.type for each in scenario.result.conditions} == {"Withdrawn", "Ready"}


def test_waiver_from_another_namespace_is_rejected() -> None:
    waived = UnitWithdrawal.model_validate({**ITEM.dump(), "waiver": {**WAIVER, "namespace": "other"}})
    scenario = Scenario(waived).observe(serving(60))
    assert scenario.condition("OverrideAccepted") == ("False", "WaiverMismatch")
    assert scenario.ready == ("False", "NotWithdrawn")


def test_evidence_is_bounded_and_reused_while_unchanged() -> None:
    answers = tuple(ServerObservation(f"ns{number:02}", "NXDOMAIN", True) for number in range(40))
    scenario = Scenario().observe(answers)

    def evidence() -> Evidence:
        assert scenario.result is not None
        assert scenario.result.provider is not None
        assert scenario.result.provider.data is not None
        return Evidence.model_validate(scenario.result.provider.data)

    first = evidence()
    assert len(first.servers) == 32
    assert first.serial == 7
    scenario.observe(answers, after_s=30)
    assert evidence() == first
    scenario.observe(answers, after_s=600)
    assert evidence().servers[0].observed_time > first.servers[0].observed_time
    scenario.observe((ServerObservation("zz", "SERVFAIL", False), *answers))
    assert evidence().servers[0].rcode == "SERVFAIL"


def test_no_statuses_without_zone_class() -> None:
    assert build_withdrawal_statuses([ITEM], [], None, {}, datetime.now(UTC)) == ()


ANSWERS = st.sampled_from([CLEAN, TIMEOUT, serving(0), serving(120), serving(7200), (), None])


@given(st.lists(st.tuples(ANSWERS, st.floats(min_value=0, max_value=4000)), max_size=12))
@pytest.mark.slow
def test_verification_matches_reference_model(probes: list[tuple[Any, float]]) -> None:
    scenario = Scenario()
    since: datetime | None = None
    ttl_s = 0
    for answers, after_s in probes:
        started = scenario.now + timedelta(seconds=after_s)
        scenario.observe(answers, after_s)
        ended = scenario.now
        proven = False
        if answers and any(answer.serves_address for answer in answers):
            since, ttl_s = None, max(ttl_s, *(answer.ttl_s or 0 for answer in answers))
        elif answers is CLEAN:
            since = since or ended
            proven = (started - since).total_seconds() >= max(ttl_s, 60)
        assert (scenario.withdrawn == ("True", "Verified")) == proven
        assert (scenario.ready == ("True", "Withdrawn")) == proven


def test_transition_time_is_kept_while_condition_is_unchanged() -> None:
    scenario = Scenario().observe(serving(60))
    assert scenario.result is not None
    before = {each.type: each.last_transition_time for each in scenario.result.conditions}
    scenario.observe(serving(60), after_s=300)
    assert {each.type: each.last_transition_time for each in scenario.result.conditions} == before


def test_waiver_does_not_release_address_of_unaccepted_withdrawal() -> None:
    item = UnitWithdrawal.model_validate(WITHDRAWAL | {"allowed": False, "waiver": WAIVER})
    scenario = Scenario(item).observe(serving(60))
    assert scenario.ready == ("False", "NotAccepted")
    assert scenario.result is not None
    assert {each.type for each in scenario.result.conditions} == {"Withdrawn", "Ready"}


def test_reported_deadline_ignores_backward_clock_step_during_probe() -> None:
    started = datetime(2026, 11, 30, 12, tzinfo=UTC)
    observation = WithdrawalObservation(CLEAN, started, started - timedelta(hours=1), 7, 5000.0, 5001.0, "clock")
    found = build_withdrawal_status(ITEM, None, CLASS, observation, started)
    withdrawn = next(each for each in found.conditions if each.type == "Withdrawn")
    assert "after 2026-11-30T12:01:00Z" in withdrawn.message


def test_ttl_survives_zone_class_change() -> None:
    scenario = Scenario().observe(serving(600))
    scenario.zone_class = ClassBinding(uid="class", generation=2)
    assert scenario.observe(CLEAN).observe(CLEAN, after_s=590).withdrawn == ("Unknown", "Reconciling")


def test_ttl_history_is_bounded_without_shortening_any_wait() -> None:
    now, ttls_s = Scenario().now, {f"192.0.2.{number}": 100 + number for number in range(200)}
    history = TtlHistory().retire(ttls_s.items(), now)
    assert len(history.expiries) == MAX_ADDRESSES + 1
    assert all(history.remaining_s(address, now) >= ttl_s for address, ttl_s in ttls_s.items())
    assert not history.retire((), now + timedelta(hours=1)).expiries


@pytest.mark.parametrize(
    ("probes", "after_s", "serial"),
    [(1, 0, 7), (1, 60, 8), (2, 0, 7), (2, MAX_EVIDENCE_AGE_S, 8)],
    ids=["waiting", "second probe", "verified", "old evidence"],
)
def test_new_serial_alone_does_not_renew_the_evidence(probes: int, after_s: float, serial: int) -> None:
    scenario = Scenario()
    for _ in range(probes):
        scenario.observe(CLEAN, after_s=60)
    now, now_s = scenario.now + timedelta(seconds=after_s), scenario.elapsed_s + after_s
    observation = WithdrawalObservation(CLEAN, now, now, 8, now_s, now_s, scenario.clock)
    result = build_withdrawal_status(ITEM, scenario.result, CLASS, observation, now)
    assert result.provider is not None
    assert Evidence.model_validate(result.provider.data).serial == serial


@pytest.mark.parametrize(("uid", "reason"), [(ITEM.claim_uid, "Reconciling"), ("u-2", "Verified")])
def test_observed_ttl_is_not_inherited_by_a_recreated_claim(uid: str, reason: str) -> None:
    scenario = Scenario().observe(serving(3600))
    scenario.item = ITEM.model_copy(update={"claim_uid": uid})
    scenario.zone_class = ClassBinding(uid="class", generation=2)
    assert scenario.observe(CLEAN).observe(CLEAN, after_s=60).withdrawn[1] == reason
