"""What a Zone reports about frozen names, and how their confirmed deletion passes the change guard."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import ConditionStatus
from controllers.api.endpoint_group import FROZEN_BY_ANNOTATION, OWNER_NAME_LABEL, SELECTED_BY_ANNOTATION
from controllers.api.record_set import RecordSet
from controllers.api.source_history import NO_SETTINGS, removal_hash
from controllers.api.zone import Zone
from controllers.core.state.authority import ZoneDirectory
from controllers.core.state.inputs import SourceInputs, settings_keys_of
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition
from tests.controllers.core.build import deleting, inputs, record_set, zone
from tests.controllers.core.zoneunit.guarded_zone import GUARDED, claims, confirmed, programmed_units

GENERATED = {OWNER_NAME_LABEL: "web"}
FROZEN = {SELECTED_BY_ANNOTATION: "earlier", FROZEN_BY_ANNOTATION: NO_SETTINGS.digest}
NO_OTHER_ZONES = ZoneDirectory(
    lambda _: (), lambda _: (), lambda _: None, lambda _: None, lambda _: None, lambda _: None
)
CONFIRMED = confirmed(removal_hash(zone(), NO_SETTINGS))


def compose_with(edited: Zone, **metadata: Any) -> Composition:
    """Compose ten published RecordSets, of which five now have this metadata."""
    existing = claims(10)
    changed = [record_set(each.meta.name, each.spec.name, metadata=metadata) for each in existing[:5]]
    after: list[RecordSet] = [*changed, *existing[5:]]
    sources = SourceInputs.read(
        edited, NO_OTHER_ZONES, lambda key: [each.key for each in after if key in settings_keys_of(each)]
    )
    given = inputs(*after, units=programmed_units(existing), zone_class=GUARDED, zone=edited)
    return compose(replace(given, sources=sources))


def test_zone_reports_its_frozen_names_and_holds_no_record_set() -> None:
    composed = compose_with(zone(), labels=GENERATED, annotations=FROZEN)
    assert composed.blocked_change is not None
    assert "5 names: w0." in composed.blocked_change.message
    assert composed.blocked_change.confirmation == removal_hash(zone(), NO_SETTINGS)
    assert composed.stuck_result is not None
    assert (composed.stuck_result.status, composed.find_held()) == (ConditionStatus.FALSE, frozenset())


@pytest.mark.parametrize(
    ("edited", "metadata"),
    [
        (CONFIRMED, {"labels": GENERATED, "annotations": FROZEN}),
        (zone(), {"annotations": FROZEN}),
        (zone(), {"labels": GENERATED, "annotations": FROZEN | {FROZEN_BY_ANNOTATION: "undone"}}),
        (zone(deleting()), {"labels": GENERATED, "annotations": FROZEN}),
    ],
    ids=["confirmed", "forged by hand", "undone", "terminating"],
)
def test_zone_reports_no_frozen_names(edited: Zone, metadata: dict[str, Any]) -> None:
    assert compose_with(edited, **metadata).frozen_hold is None


@pytest.mark.parametrize(
    ("edited", "metadata", "is_guarded"),
    [
        (CONFIRMED, {"labels": GENERATED, "annotations": FROZEN}, False),
        (zone(), {"labels": GENERATED, "annotations": FROZEN}, True),
        (CONFIRMED, {"labels": GENERATED}, True),
        (CONFIRMED, {"annotations": FROZEN}, True),
    ],
    ids=["confirmed", "not confirmed", "still selected", "hand-written"],
)
def test_guard_exempts_only_the_confirmed_removals(edited: Zone, metadata: dict[str, Any], is_guarded: bool) -> None:
    assert bool(compose_with(edited, **deleting(generation=2, **metadata)).find_held()) is is_guarded
