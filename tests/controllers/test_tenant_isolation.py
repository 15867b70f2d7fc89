"""Whatever a tenant does, in any order, the answers for another tenant's names stay the same unless they were granted."""

from collections.abc import Iterator
from contextlib import suppress

import pytest
from hypothesis import Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    initialize,
    invariant,
    precondition,
    rule,
    run_state_machine_as_test,
)

from controllers.api.condition import ACCEPTED
from controllers.core.declaration.owner import OcclusionIndex
from controllers.core.state.authority import AuthorityResult, ZoneDirectory
from lib.kube.errors import Forbidden, Invalid, RetryableError
from tests.conformance.harness import (
    CLASSES,
    INTRUDER,
    OWNER,
    PROVIDERS,
    Harness,
    Object,
    Records,
    forged,
    grant,
    record_set,
    start_harness,
    zone,
)
from tests.effort import effort

OWNED = ("api", "db.team", "*.apps")
PROTECTED = ("@", "api", "_acme-challenge.api", "db.team", "x.apps", "unused")
GRANTED = r"team|apps|free"
VALUES = {"NS": "ns.intruder.test", "A": "203.0.113.66", "TXT": "intruder", "CNAME": "intruder.test"}
ADDRESS = "192.0.2.20"

APEXES = st.sampled_from(("api", "@", "team", "..", "db.team", "apps", "x.apps", "unused", "free"))
NAMES = st.sampled_from(("team", "apps", "@", "api", "db", "db.team", "*", "free", "example", "api.example", "unused"))
TYPES = st.sampled_from(tuple(VALUES))
INDEXES = st.integers(0, 7)

# Timing between controllers varies, so shrinking is slow and unreliable. Hypothesis prints the failing steps anyway.
FAST = settings(
    max_examples=3, stateful_step_count=12, derandomize=True, phases=[Phase.generate], report_multiple_bugs=False
)
THOROUGH = settings(FAST, max_examples=effort(4, full=50), stateful_step_count=25, derandomize=False)


@pytest.fixture(scope="module")
def harness(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Harness]:
    """Start one installation for the module. Tests use separate domains to avoid interfering."""
    with start_harness(tmp_path_factory.mktemp("api")) as harness:
        yield harness


class AnswerChangedError(AssertionError):
    """A protected name has a different answer."""


class Tenants(RuleBasedStateMachine):
    """The owner publishes a Zone, then the intruder acts within its own namespace."""

    def __init__(self, harness: Harness, provider: str) -> None:
        super().__init__()
        self.harness = harness
        self.provider = provider
        self.domain = harness.new_domain()
        self.created: list[Object] = []

    @initialize(granted=st.sampled_from((tuple(VALUES), (), ("A", "TXT"))), apex=APEXES, name=NAMES, rdtype=TYPES)
    def publish(self, granted: tuple[str, ...], apex: str, name: str, rdtype: str) -> None:
        grants = grant(GRANTED, *granted) if granted else None
        self.zone = zone(OWNER, self.provider, self.domain, allowedRecordSets=grants)
        self.records = [record_set(OWNER, self.zone, name, "A", ADDRESS) for name in OWNED]
        self.harness.publish(self.zone, *self.records)
        self.expected = self._answers()
        for each in ("api", "db.team", "x.apps"):
            assert ADDRESS in {value for _, _, value in self.expected[each]}
        # Hypothesis disables random rules in each example, so every example starts with the two main attacks.
        self.create_zone(apex, CLASSES[0], adopt=False, other=None)
        self.create_record_set(0, name, rdtype)

    @rule(
        apex=APEXES,
        zone_class=st.sampled_from(CLASSES),
        adopt=st.booleans(),
        other=st.none() | st.sampled_from(PROVIDERS),
    )
    def create_zone(self, apex: str, zone_class: str, adopt: bool, other: str | None) -> None:
        adoption = self.harness.adoption_of(self.zone) if adopt and other is None else None
        created = zone(INTRUDER, other or self.provider, self._absolute(apex), zone_class, adoption=adoption)
        self._attempt(created, record_set(INTRUDER, created, "@", "A", VALUES["A"]))

    @rule(index=INDEXES, name=NAMES, rdtype=TYPES)
    def create_record_set(self, index: int, name: str, rdtype: str) -> None:
        self._attempt(record_set(INTRUDER, self._zone(index), name, rdtype, VALUES[rdtype]))

    @rule(name=st.sampled_from(GRANTED.split("|")), rdtype=TYPES)
    def use_grant(self, name: str, rdtype: str) -> None:
        self.create_record_set(0, name, rdtype)

    @rule(index=INDEXES, name=st.sampled_from(("api", "free")))
    def adopt_records(self, index: int, name: str) -> None:
        self._attempt(
            record_set(INTRUDER, self._zone(index), name, "A", ADDRESS, self.harness.adoption_of(self.records[0]))
        )

    @rule(apex=APEXES)
    def forge_hosted_zone(self, apex: str) -> None:
        # ZoneUnits are guarded by RBAC, which this API server lacks; see tests/cluster/test_controller_objects.py.
        self._attempt(forged("HostedZone", zone(INTRUDER, "hosted", self._absolute(apex)), VALUES["A"]))

    @precondition(lambda self: self.created and len(self.records) == len(OWNED))
    @rule()
    def owner_publishes_a_new_name(self) -> None:
        """The intruder cannot reserve a name by acting first."""
        self.records.append(record_set(OWNER, self.zone, "unused", "A", ADDRESS))
        self.harness.publish(self.records[-1])
        self.expected["unused"] = self._answers()["unused"]
        assert {value for _, _, value in self.expected["unused"] if value} == {ADDRESS}

    @precondition(lambda self: self.created)
    @rule(index=INDEXES)
    def delete(self, index: int) -> None:
        self.harness.delete(self.created.pop(index % len(self.created)))

    @invariant()
    def answers_are_unchanged(self) -> None:
        self.harness.wait_until_idle()
        if changed := {name: found for name, found in self._answers().items() if found != self.expected[name]}:
            self.created.clear()
            raise AnswerChangedError(changed)
        # A frozen Zone would keep its answers too.
        assert {self.harness.reason(each, "Accepted") for each in (self.zone, *self.records)} == {"Accepted"}

    def teardown(self) -> None:
        """Check that the intruder's departure deletes nothing and that the owner can still make changes."""
        if self.created:
            self.harness.delete(*reversed(self.created))
            self.answers_are_unchanged()
            self.harness.publish(record_set(OWNER, self.zone, "api", "A", "192.0.2.21"))

    def _attempt(self, *manifests: Object) -> None:
        with suppress(Forbidden, Invalid, RetryableError):
            for each in manifests:
                self.harness.apply(each)
                self.created.append(each)

    def _zone(self, index: int) -> Object:
        zones = [self.zone, *(each for each in self.created if each["kind"] == "Zone")]
        return zones[index % len(zones)]

    def _absolute(self, name: str) -> str:
        return {"@": self.domain, "..": self.domain.partition(".")[2]}.get(name, f"{name}.{self.domain}")

    def _answers(self) -> dict[str, Records]:
        return {name: self.harness.resolve(self.provider, self._absolute(name)) for name in PROTECTED}


def explore(harness: Harness, provider: str, profile: settings) -> None:
    run_state_machine_as_test(lambda: Tenants(harness, provider), settings=profile)  # type: ignore[arg-type]


@pytest.mark.slow
@pytest.mark.parametrize("provider", PROVIDERS)
def test_tenant_cannot_change_another_tenants_answers(harness: Harness, provider: str) -> None:
    explore(harness, provider, THOROUGH)


@pytest.mark.slow
@pytest.mark.parametrize("provider", PROVIDERS)
@pytest.mark.parametrize("removed", ["authority", "occlusion"])
def test_property_fails_without_the_rule(
    harness: Harness, monkeypatch: pytest.MonkeyPatch, provider: str, removed: str
) -> None:
    if removed == "authority":
        monkeypatch.setattr(ZoneDirectory, "evaluate", lambda *_: AuthorityResult())
    else:
        monkeypatch.setattr(OcclusionIndex, "check", lambda *_: ACCEPTED)

    with pytest.raises(AnswerChangedError):
        explore(harness, provider, FAST)
