"""Tests for what follows from a hold, whichever rule returns it."""

import re
from dataclasses import replace

import pytest

from controllers.api.condition import Reason, condition_false, condition_unknown
from controllers.core.zoneunit.compose import RULES, Step, compose
from controllers.core.zoneunit.hold import ZONE, Hold
from tests.controllers.core.build import deleting, inputs, record_set, units, zone
from tools.process import ROOT

WAITING = condition_unknown(Reason.RECONCILING, "Waiting for the test.")
WWW = record_set("www")
STORED = units(compose(inputs(WWW)))


def add_rule(monkeypatch: pytest.MonkeyPatch, step: Step, *holds: Hold) -> None:
    monkeypatch.setitem(RULES, step, (*RULES[step], lambda _: holds))


@pytest.mark.parametrize("step", [Step.ACCEPT_ZONE, Step.UPDATE_ITEMS])
def test_held_deletion_keeps_its_name_and_lets_other_names_change(monkeypatch: pytest.MonkeyPatch, step: Step) -> None:
    add_rule(monkeypatch, step, Hold(WWW.key, WAITING, 7), Hold(ZONE, recheck_s=9), Hold(ZONE))
    competitor, mail = record_set("rival"), record_set("mail", "mail")
    composed = compose(inputs(record_set("www", metadata=deleting()), competitor, mail, units=STORED))
    assert composed.parts is not None
    assert {item.key for item in composed.parts[0].record_sets if not item.deletion_requested} == {WWW.key, mail.key}
    assert composed.needs_finalizer == {WWW.key, mail.key}
    assert composed.record_results[WWW.key] is WAITING
    assert composed.recheck_s == 7


def test_record_set_that_is_held_before_admission_gets_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    add_rule(monkeypatch, Step.ACCEPT_ZONE, Hold(WWW.key))
    composed = compose(inputs(WWW))
    assert not composed.needs_finalizer
    assert not composed.record_results


def test_held_record_set_keeps_its_finalizer_without_an_item(monkeypatch: pytest.MonkeyPatch) -> None:
    given = inputs(record_set("www", metadata=deleting()))
    assert not compose(given).needs_finalizer
    add_rule(monkeypatch, Step.BUILD_SPECS, Hold(WWW.key))
    assert compose(given).needs_finalizer == {WWW.key}


@pytest.mark.parametrize("step", [Step.UPDATE_ITEMS, Step.DELETE_UNITS, Step.BUILD_SPECS])
def test_held_zone_keeps_its_units_and_finalizer(monkeypatch: pytest.MonkeyPatch, step: Step) -> None:
    given = inputs(zone=zone(deleting()))
    free = compose(given)
    assert (free.delete_units, free.zone_needs_finalizer) == (True, False)
    add_rule(monkeypatch, step, Hold(ZONE))
    held = compose(given)
    assert (held.delete_units, held.zone_needs_finalizer) == (False, True)


def test_zone_reports_a_failure_before_a_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    add_rule(monkeypatch, Step.BUILD_SPECS, Hold(ZONE), Hold(ZONE, WAITING))
    composed, failure = compose(inputs()), condition_false(Reason.RECONCILE_ERROR, "Rejected.")
    assert composed.stuck_result is WAITING
    assert replace(composed, write_error=failure).stuck_result is failure


def test_architecture_page_lists_the_rules_in_their_order() -> None:
    section = (ROOT / "docs/architecture.md").read_text().split("## Composition rules")[1].split("\n## ")[0]
    rules = [f"{rule.__module__.rpartition('.')[2]}.{rule.__name__}" for step in Step for rule in RULES[step]]
    assert re.findall(r"\| `(\w+\.\w+)` \|", section) == rules
