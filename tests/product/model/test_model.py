"""Features work in combination: generated steps, and a reproduction of each known fault."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing

import pytest
from hypothesis import HealthCheck, Phase, settings
from hypothesis.stateful import run_state_machine_as_test

from tests.effort import effort
from tests.product.model.faults import Fault
from tests.product.model.machine import Change, Operations
from tests.product.model.zone import NAME_SERVER, OWNER, Key, RRset

pytestmark = pytest.mark.slow


@pytest.mark.timeout(effort(900, full=7200))
def test_generated_steps() -> None:
    # Shrinking would start hundreds of installations. The transcript of a failure is short enough to read.
    options = settings(
        max_examples=effort(3, full=40),
        stateful_step_count=effort(25, full=50),
        phases=[Phase.generate],
        suppress_health_check=list(HealthCheck),
        report_multiple_bugs=False,
    )
    run_state_machine_as_test(Operations, settings=options)


HOME, ADDRESS = Key("www", "A"), RRset(300, frozenset({"192.0.2.1"}))
TARGET = RRset(300, frozenset({"Cdn.Example.org."}))


def plan_cname_at_name_server(steps: Operations) -> None:
    steps.delete_object(pick=0)  # The imported RecordSet of the name server, with which the CNAME would conflict.
    steps.apply_manifest(Change(OWNER, Key(NAME_SERVER, "CNAME"), TARGET))


def roll_back_to_taken_hostname(steps: Operations) -> None:
    steps.add_record(Change("shop", Key("api.apps", "A"), ADDRESS), preview=False)
    steps.check_everything()
    steps.delete_object(pick=0)
    steps.update_add(Change("blog", Key("api.apps", "AAAA"), RRset(300, frozenset({"2001:db8::1"}))), replace=False)
    steps.check_everything()
    steps.roll_back(pick=0)


REPRODUCTIONS: dict[Fault, Callable[[Operations], None]] = {
    Fault.KEY_LOCKED_OUT: lambda steps: steps.update_add(Change(OWNER, HOME, ADDRESS._replace(ttl=60)), replace=True),
    Fault.UPDATE_LOWERCASED: lambda steps: steps.update_add(Change(OWNER, Key("cdn", "CNAME"), TARGET), replace=False),
    Fault.CNAME_AT_NAME_SERVER: plan_cname_at_name_server,
    Fault.ROLLBACK_TO_TAKEN_HOSTNAME: roll_back_to_taken_hostname,
}


class Script(Operations):
    """A machine whose steps are called by a test."""

    def report(self, transcript: str) -> None:
        print(transcript)

    def close(self) -> None:
        self.teardown()


@pytest.mark.parametrize("fault", Fault)
def test_known_fault(fault: Fault, request: pytest.FixtureRequest) -> None:
    with closing(Script(tolerated=frozenset(Fault) - {fault})) as steps:
        steps.create_zone({HOME: ADDRESS})
        # The mark is added only now, so that it cannot hide a failure of the setup.
        request.applymarker(pytest.mark.xfail(reason=fault.value, raises=AssertionError, strict=True))
        REPRODUCTIONS[fault](steps)
