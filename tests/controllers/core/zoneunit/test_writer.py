"""Tests for ZoneUnit and finalizer writes."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from controllers.api.condition import ConditionStatus, Reason
from controllers.api.group import CORE_FINALIZER, PROVIDER_FINALIZER, RECONCILE_REQUEST, RECORD_SETS, WRITE_IN_PROGRESS
from controllers.api.record_set import RecordSet
from controllers.api.update_key import DYNAMIC_LABEL, UNDO_ANNOTATION
from controllers.api.zone_unit import UnitRecordSet, ZoneUnitSpec
from controllers.core.state.parts import MergedZoneUnit
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition
from controllers.core.zoneunit.write_failure import apply_finalizer_failures, apply_write_failures
from controllers.core.zoneunit.writer import (
    ZoneUnitWriter,
    _differs,
    _is_still_valid,
)
from lib.kube.client import Client, PropagationPolicy
from lib.kube.errors import Conflict, Forbidden, Invalid, StatusCause, TooLarge
from lib.kube.objects import ResourceRef
from lib.kube.transport import ClientConfig
from tests.controllers.core.build import deleting, inputs, meta, provider, record_set, unit, units, zone

EMPTY_COMPOSITION = Composition(MergedZoneUnit({}, {}, {}), None, {}, zone_needs_finalizer=True)


class Recorder(Client):
    """A client that records writes instead of sending them. The next merge patch raises `failure`, if set."""

    def __init__(self) -> None:
        super().__init__(ClientConfig("http://127.0.0.1:1"))
        self.requested: list[str] = []
        self.failure: Exception | None = None
        self.created: list[Mapping[str, Any]] = []
        self.patches: list[Sequence[Mapping[str, Any]]] = []

    async def patch_merge(
        self,
        ref: ResourceRef,
        patch: Mapping[str, Any],
        *,
        name: str,
        namespace: str = "",
        dry_run: bool = False,
        field_manager: str | None = None,
        field_validation: str | None = None,
        subresource: str | None = None,
    ) -> dict[str, Any]:
        self.requested.append(name)
        failure, self.failure = self.failure, None
        if failure is not None:
            raise failure
        return {}

    async def patch_json(
        self,
        ref: ResourceRef,
        ops: Sequence[Mapping[str, Any]],
        *,
        name: str,
        namespace: str = "",
        dry_run: bool = False,
        field_manager: str | None = None,
        field_validation: str | None = None,
        subresource: str | None = None,
    ) -> dict[str, Any]:
        self.requested.append(f"change {name}")
        self.patches.append(ops)
        return {}

    async def create(
        self,
        ref: ResourceRef,
        obj: Mapping[str, Any],
        *,
        namespace: str | None = None,
        subresource: str | None = None,
        dry_run: bool = False,
        field_manager: str | None = None,
        field_validation: str | None = None,
    ) -> dict[str, Any]:
        """Reject a ZoneUnit that contains the RecordSet named "bad"."""
        names = [item["recordSetName"] for item in obj["spec"].get("recordSets", ())]
        self.requested.append(f"create {obj['metadata']['name']} {','.join(names)}".strip())
        if "bad" in names:
            cause = StatusCause(f"spec.recordSets[{names.index('bad')}].ttl", "FieldValueInvalid", "no")
            raise Invalid("no", code=422, reason="Invalid", causes=(cause,))
        self.created.append(obj)
        return {}

    async def delete(
        self,
        ref: ResourceRef,
        *,
        name: str,
        namespace: str = "",
        uid: str | None = None,
        resource_version: str | None = None,
        propagation: PropagationPolicy | str | None = None,
        dry_run: bool = False,
    ) -> dict[str, Any]:
        self.requested.append(f"delete {name}")
        return {}


async def test_part_is_emptied_before_it_is_deleted() -> None:
    """Admission allows deleting a part of an active Zone only when it is empty."""
    composed = compose(inputs(record_set("www")))
    assert composed.parts is not None
    main, further = composed.parts[0], composed.parts[0].model_copy(update={"part": 1})
    with_finalizer = {"finalizers": [CORE_FINALIZER]}
    for spec, requested in ((further, "change"), (further.model_copy(update={"record_sets": ()}), "delete")):
        client = Recorder()
        parts = [unit(main, metadata=with_finalizer), unit(spec, metadata=with_finalizer)]
        await ZoneUnitWriter(client).write_zone_units(inputs(units=parts), composed)
        assert client.requested == [f"{requested} example.part-1"]


async def test_invalid_item_does_not_block_zone_unit_creation() -> None:
    client = Recorder()
    large = record_set("large", type="TXT", txt={"values": ["x" * 3000]})
    composed = compose(inputs(record_set("bad", "bad"), large))
    write_failures = await ZoneUnitWriter(client).write_zone_units(inputs(), composed)
    assert client.requested == ["create example bad,large", "create example large"]
    reported = apply_write_failures(composed, write_failures).record_results
    assert {key.name: each.reason for key, each in reported.items()} == {
        "bad": Reason.RECONCILE_ERROR,
        "large": Reason.ACCEPTED,
    }


@pytest.mark.parametrize(("part", "made"), [(0, ["create example"]), (1, [])])
async def test_only_part_0_is_created_empty(part: int, made: list[str]) -> None:
    client, composed = Recorder(), compose(inputs(record_set("bad", "bad")))
    assert composed.parts is not None
    spec = composed.parts[0].model_copy(update={"part": part})
    write_failures = await ZoneUnitWriter(client).write_zone_units(inputs(), replace(composed, parts={part: spec}))
    assert client.requested[1:] == made
    assert (write_failures[part].stored is None) is bool(part)


@pytest.mark.parametrize(
    "error", [Forbidden("no", code=403, reason="Forbidden"), Invalid("no", code=422, reason="Invalid")]
)
async def test_rejected_finalizer_is_reported_and_does_not_block_others(error: Exception) -> None:
    client, claims = Recorder(), [record_set("rejected"), record_set("held", "held")]
    composed = compose(inputs(*claims))
    client.failure = error
    zone_inputs = inputs(*claims, zone=zone({"finalizers": [CORE_FINALIZER]}))
    failures = await ZoneUnitWriter(client).add_finalizers(zone_inputs, composed)
    assert failures == {claims[0].key: "no"}
    left = apply_finalizer_failures(composed, failures)
    assert left.parts is not None
    assert [item.key for item in left.parts[0].record_sets] == [claims[1].key]
    reported = left.record_results[claims[0].key]
    assert (reported.status, reported.reason) == (ConditionStatus.UNKNOWN, Reason.RECONCILE_ERROR)
    assert reported.message == "Failed to add the finalizer: no"
    assert left.record_results[claims[1].key].accepted


async def test_oversized_reconcile_request_does_not_fail_the_write() -> None:
    client, composed = Recorder(), compose(inputs(record_set("www")))
    assert composed.parts is not None
    asking = zone({"finalizers": [CORE_FINALIZER], "annotations": {RECONCILE_REQUEST: "x" * 200_000}})
    part = unit(composed.parts[0], metadata={"finalizers": [CORE_FINALIZER]})
    client.failure = TooLarge("no", code=413, reason="RequestEntityTooLarge")
    written = await ZoneUnitWriter(client).write_zone_units(inputs(zone=asking, units=[part]), EMPTY_COMPOSITION)
    assert written == {}
    assert client.requested == ["example"]


async def test_finalizer_is_kept_while_the_record_set_has_an_item() -> None:
    client, claim = Recorder(), terminating("7")
    with_finalizer = Composition(
        EMPTY_COMPOSITION.current, None, {}, zone_needs_finalizer=True, needs_finalizer=frozenset({claim.key})
    )
    await ZoneUnitWriter(client).remove_finalizers(inputs(claim), with_finalizer)
    assert client.requested == []


@pytest.mark.parametrize(("providers", "requested"), [([PROVIDER_FINALIZER], []), ([], ["example"])])
async def test_core_finalizer_is_removed_after_the_provider_finalizer(
    providers: list[str], requested: list[str]
) -> None:
    client, composed = Recorder(), compose(inputs(record_set("www")))
    assert composed.parts is not None
    part = unit(composed.parts[0], metadata=deleting(finalizers=[CORE_FINALIZER, *providers]))
    await ZoneUnitWriter(client).write_zone_units(inputs(units=[part]), EMPTY_COMPOSITION)
    assert client.requested == requested


def terminating(version: str) -> RecordSet:
    return record_set("www", metadata={**deleting(), "finalizers": [CORE_FINALIZER], "resourceVersion": version})


async def test_finalizer_removal_is_retried_after_a_conflict() -> None:
    client = Recorder()
    writer = ZoneUnitWriter(client)
    client.failure = Conflict("modified", code=409, reason="Conflict")
    assert await writer.remove_finalizers(inputs(terminating("7")), EMPTY_COMPOSITION) == {terminating("7").key: ""}
    assert await writer.remove_finalizers(inputs(terminating("7")), EMPTY_COMPOSITION) == {}
    assert len(client.requested) == 2


async def test_finalizer_conflict_postpones_a_whole_dynamic_update() -> None:
    *dynamic, static = (record_set(name, name) for name in ("a", "b", "static"))
    dynamic = [replace(each, meta=replace(each.meta, labels={DYNAMIC_LABEL: "true"})) for each in dynamic]
    static = replace(static, meta=replace(static.meta, annotations={UNDO_ANNOTATION: "[]"}))  # It pauses nothing.
    given, client = inputs(*dynamic, static), Recorder()
    composed = replace(compose(given), zone_needs_finalizer=False)
    client.failure = Conflict("stale")
    failures = await ZoneUnitWriter(client).add_finalizers(given, composed)
    parts = apply_finalizer_failures(composed, failures).parts
    assert parts is not None
    assert [item.key for item in parts[0].record_sets] == [static.key]


async def test_further_part_is_created_without_its_invalid_item() -> None:
    client, composed = Recorder(), compose(inputs(record_set("bad", "bad"), record_set("good")))
    assert composed.parts is not None
    further = replace(composed, parts={1: composed.parts[0].model_copy(update={"part": 1})})
    await ZoneUnitWriter(client).write_zone_units(inputs(), further)
    assert client.requested[1:] == ["create example.part-1 good"]


@pytest.mark.parametrize(
    ("metadata", "is_needed", "requested"),
    [(deleting(), False, ["example"]), (deleting(), True, []), ({"finalizers": [CORE_FINALIZER]}, False, [])],
)
async def test_zone_is_released_only_when_it_is_terminating_and_cleaned_up(
    metadata: dict[str, Any], is_needed: bool, requested: list[str]
) -> None:
    client, composed = Recorder(), replace(EMPTY_COMPOSITION, zone_needs_finalizer=is_needed)
    await ZoneUnitWriter(client).remove_finalizers(inputs(zone=zone(metadata)), composed)
    assert client.requested == requested


async def test_zone_units_of_an_empty_terminating_zone_are_deleted() -> None:
    client, given = Recorder(), inputs(zone=zone(deleting()), units=units(compose(inputs())))
    await ZoneUnitWriter(client).write_zone_units(given, compose(given))
    assert client.requested == ["delete example"]


async def test_reconcile_request_is_copied_once_and_only_to_part_0() -> None:
    request = {"annotations": {RECONCILE_REQUEST: "now"}}
    client, composed = Recorder(), compose(inputs(record_set("www")))
    assert composed.parts is not None
    writer, main = ZoneUnitWriter(client), composed.parts[0]
    both = replace(composed, parts={0: main, 1: main.model_copy(update={"part": 1})})
    await writer.write_zone_units(inputs(zone=zone(request)), both)
    assert [each["metadata"]["name"] for each in client.created if "annotations" in each["metadata"]] == ["example"]
    client.requested.clear()
    await writer.write_zone_units(inputs(zone=zone(request), units=[unit(main, metadata=request)]), EMPTY_COMPOSITION)
    assert client.requested == []


async def test_status_rejection_with_causes_is_raised_without_another_request(monkeypatch: pytest.MonkeyPatch) -> None:
    async def reject(*_: Any, **__: Any) -> None:
        raise Invalid("no", causes=(StatusCause("status", "FieldValueInvalid", "no"),))

    client, claim = Recorder(), record_set("www")
    monkeypatch.setattr(client, "patch_json", reject)
    monkeypatch.setattr(client, "list", None)
    with pytest.raises(Invalid):
        await ZoneUnitWriter(client).write_status(RECORD_SETS, claim.meta, claim.status)


@pytest.mark.parametrize(("second", "is_marked"), [("edited", True), ("unchanged", False), ("revoked", False)])
async def test_write_is_marked_only_if_a_dynamic_update_changes_several_parts(second: str, is_marked: bool) -> None:
    claims = [record_set(name, name, metadata={"labels": {DYNAMIC_LABEL: "true"}}) for name in ("a", "b")]
    (whole,) = units(compose(inputs(*claims)))

    def split(*items: UnitRecordSet) -> dict[int, ZoneUnitSpec]:
        return {
            part: whole.spec.model_copy(update={"part": part, "record_sets": (item,)})
            for part, item in enumerate(items)
        }

    stored = [unit(spec, metadata={"finalizers": [CORE_FINALIZER]}) for spec in split(*whole.spec.record_sets).values()]
    updates: dict[str, dict[str, Any]] = {"edited": {"ttl": 5}, "unchanged": {}, "revoked": {"allowed": False}}
    a, b = whole.spec.record_sets
    desired = split(a.model_copy(update=updates["edited"]), b.model_copy(update=updates[second]))
    client, given = Recorder(), inputs(*claims, units=stored)
    await ZoneUnitWriter(client).write_zone_units(given, replace(compose(given), parts=desired))
    assert "change example" in client.requested
    assert any(WRITE_IN_PROGRESS in str(operations) for operations in client.patches) is is_marked


def test_part_that_has_lost_its_finalizer_is_written_although_its_spec_is_current() -> None:
    (stored,) = units(compose(inputs(record_set("www"))), metadata={"finalizers": [CORE_FINALIZER]})
    assert not _differs(stored, stored.spec)
    assert _differs(replace(stored, meta=replace(stored.meta, finalizers=())), stored.spec)


@pytest.mark.parametrize(
    ("metadata", "has_result", "is_valid"),
    [({}, False, True), ({}, True, False), ({"uid": "other"}, False, False), (deleting(), False, False)],
    ids=["unchanged", "result is back", "re-created", "terminating"],
)
def test_item_is_dropped_after_a_conflict_only_if_it_is_still_deleted(
    metadata: dict[str, Any], has_result: bool, is_valid: bool
) -> None:
    claim = record_set("www", metadata=deleting())
    [terminating] = units(compose(inputs(claim, units=units(compose(inputs(record_set("www")))))))
    before = unit(terminating.spec, gone=[claim.key])
    latest = unit(terminating.spec, gone=[] if has_result else [claim.key], metadata=metadata)
    emptied = terminating.spec.model_copy(update={"record_sets": ()})
    assert _is_still_valid(emptied, before, latest) is is_valid


def test_write_that_keeps_the_generation_is_not_repeated_after_a_conflict() -> None:
    """The expectation for a repeated write waits for a new generation."""
    [part] = units(compose(inputs(record_set("www"))))
    assert not _is_still_valid(part.spec, part, part)


@pytest.mark.parametrize("problem", [None, "rejected write", "reverted item"])
async def test_unsupported_part_is_discarded_only_after_part_0_has_its_items(
    problem: str | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The part is never emptied, and loses its finalizers first, because either would look like a deletion."""
    monkeypatch.setattr("controllers.core.state.parts.MAX_PART_ITEMS", 1)
    claims = record_set("a", "a"), record_set("b", "b")
    stored = units(compose(inputs(*claims)), metadata={"finalizers": [CORE_FINALIZER, "example.com/provider"]})
    zone_inputs = inputs(*claims, provider=provider(zoneUnit={"parts": None}), units=stored)
    client, composed = Recorder(), compose(zone_inputs)
    merge_patches = AsyncMock(return_value={"metadata": meta("team", "example.part-1")})
    monkeypatch.setattr(client, "patch_merge", merge_patches)
    if problem == "rejected write":
        monkeypatch.setattr(client, "patch_json", AsyncMock(side_effect=Invalid("no")))
    elif problem == "reverted item":
        composed = apply_finalizer_failures(composed, {claims[1].key: ""})

    await ZoneUnitWriter(client).write_zone_units(zone_inputs, composed)

    patched = [(call.kwargs["name"], call.args[1]["metadata"]) for call in merge_patches.call_args_list]
    if problem is not None:
        assert "part-1" not in str((client.requested, patched))
        return
    assert client.requested == ["change example", "delete example.part-1"]
    assert patched[0] == ("example.part-1", {"uid": stored[1].meta.uid, "finalizers": None})
    assert (patched[1][0], list(patched[1][1]["annotations"])) == ("example", [RECONCILE_REQUEST])
