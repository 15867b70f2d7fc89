"""Tests for the persisted state and its default format."""

import json
from dataclasses import asdict
from datetime import timedelta

from controllers.providers.shared.lifecycle.state import (
    NO_RECORDS,
    DefaultFormat,
    Intent,
    RecordSetState,
    Stored,
    StoredZone,
    ZoneChange,
    ZoneOperation,
    ZoneState,
)
from tests.controllers.providers.shared.lifecycle.fake import NOW, a

FORMAT = DefaultFormat()
LATER = NOW + timedelta(minutes=1)


def test_merged_intent_covers_both_attempts_without_counting_a_record_twice() -> None:
    merged = Intent(("a", "b"), NOW, NOW).merge(Intent(("b", "c", "c"), LATER, LATER))
    assert merged == Intent(("a", "b", "c", "c"), NOW, LATER)


def test_state_is_empty_only_without_ids_intent_and_change() -> None:
    assert RecordSetState("Z1").is_empty
    for state in (RecordSetState(ids=("1",)), RecordSetState(intent=Intent(("a",))), RecordSetState(change_id="C1")):
        assert not state.is_empty


def test_zone_state_survives_json() -> None:
    state = ZoneState("Z1", "account", True, "token", ZoneChange(ZoneOperation.DELETE, "C1"), ("C2",))
    stored = json.loads(json.dumps(asdict(FORMAT.dump_zone(state, {}))))
    assert FORMAT.load_zone(StoredZone(**stored)) == state


def test_record_set_state_survives_json() -> None:
    state = RecordSetState("Z1", ("1", "2"), Intent(("a",), NOW, LATER), "C1")
    stored = json.loads(json.dumps(asdict(FORMAT.dump_record_set(a(), state))))
    assert FORMAT.load_record_set(a(), Stored(**stored)) == state


def test_malformed_state_grants_no_ownership() -> None:
    assert FORMAT.load_zone(StoredZone(unit_state={"zone_id": "Z1", "zone_change": 3})) == ZoneState()
    assert FORMAT.load_record_set(a(), Stored(state={"ids": ["1"], "intent": 3})) == NO_RECORDS
