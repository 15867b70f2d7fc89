"""What commands read from a RecordSet, also from one that is malformed or only partly visible."""

from typing import Any

import pytest

from controllers.api.derived import DERIVATIONS, Derivation, derivation_of, source_of
from dns_api.operations.read.objects import parse_conditions
from dns_api.operations.read.store import ObjectStatus, StoredRecordSet, summarize_status
from lib.kube.objects import Manifest, ObjectKey
from tests.dns_api.operations.objects import DELETING, INCLUDED, REJECTED, SERVED, content, record, record_set, status

WWW = content("www")


def conditions(*entries: Any, **fields: Any) -> Manifest:
    return {"conditions": list(entries), **fields}


def condition(kind: str, value: str, reason: str = "Why", **fields: Any) -> Manifest:
    return {"type": kind, "status": value, "reason": reason, **fields}


ACCEPTED = condition("Accepted", "True")
EDITED = {"generation": 2}


@pytest.mark.parametrize(
    ("meta", "state", "expected", "text", "is_rejected"),
    [
        ({}, SERVED, ObjectStatus.LIVE, "Live", False),
        ({}, {}, ObjectStatus.PENDING, "Pending", False),
        ({}, conditions(ACCEPTED), ObjectStatus.PENDING, "Pending", False),
        (DELETING, REJECTED, ObjectStatus.DELETING, "Deleting", True),
        ({}, status("Accepted", "RecordSetConflict"), ObjectStatus.NOT_LIVE, "RecordSetConflict", True),
        ({}, status("Programmed", "OfAnotherVersion"), ObjectStatus.NOT_LIVE, "OfAnotherVersion", False),
        (
            {},
            conditions(
                condition("Accepted", "Unknown", "Reconciling"), condition("Programmed", "False", "ReconcileError")
            ),
            ObjectStatus.NOT_LIVE,
            "ReconcileError",
            False,
        ),
        # A condition of an earlier generation says nothing about the present spec.
        (EDITED, REJECTED | {"observedGeneration": 1}, ObjectStatus.PENDING, "Pending", False),
        (
            EDITED,
            conditions(condition("Accepted", "False", observedGeneration=1), observedGeneration=2),
            ObjectStatus.PENDING,
            "Pending",
            False,
        ),
        (
            EDITED,
            conditions(condition("Accepted", "False", observedGeneration=2), observedGeneration=1),
            ObjectStatus.NOT_LIVE,
            "Why",
            True,
        ),
        # A malformed part of the status does not hide the rest.
        ({}, conditions({"type": "Accepted", "status": "False"}), ObjectStatus.PENDING, "Pending", True),
        ({}, conditions("text", {}, {"type": "Warning"}, *SERVED["conditions"]), ObjectStatus.LIVE, "Live", False),
        ({}, SERVED | {"cause": "OfAnotherVersion", "zone": 1}, ObjectStatus.LIVE, "Live", False),
        ({}, {"conditions": "text"}, ObjectStatus.PENDING, "Pending", False),
    ],
)
def test_status(meta: Manifest, state: Manifest, expected: ObjectStatus, text: str, is_rejected: bool) -> None:
    found = record(record_set("www", WWW, meta, state))
    assert (found.status, found.status_text, found.is_rejected) == (expected, text, is_rejected)
    assert found.reason == (text if expected is ObjectStatus.NOT_LIVE else "")
    assert summarize_status(found.manifest) == text


def test_edited_record_does_not_keep_the_status_of_the_original() -> None:
    live = record(record_set("www"))
    assert (live.status, live.is_unpublished) == (ObjectStatus.LIVE, False)
    disabled = live.with_disabled(True)
    assert (disabled.status, disabled.is_unpublished) == (ObjectStatus.DISABLED, True)


@pytest.mark.parametrize("damage", [{"provider": {}}, {"adoption": "text"}, {"disabled": []}])
def test_malformed_record_set_keeps_its_status_owner_and_values(damage: Manifest) -> None:
    found = record(record_set("www", WWW | damage, INCLUDED, status("Accepted", "InvalidSpec")))
    with pytest.raises(ValueError, match=next(iter(damage))):
        _ = found.parsed
    assert (found.status_text, found.is_included, found.owner is not None) == ("InvalidSpec", True, True)
    assert found.format_lines() == ["www.z.test 60 A 192.0.2.1"]


def test_record_set_with_an_invalid_body_has_no_values() -> None:
    found = record(record_set("www", WWW | {"a": {"addresses": "text"}}))
    assert (found.values, found.status) == ((), ObjectStatus.LIVE)
    assert [each.field for each in found.parsed.spec.invalid_fields] == ["a"]


def test_partly_visible_record_set_has_a_status_and_belongs_to_its_team() -> None:
    whole = record_set("shop/www")
    metadata = {"namespace": "shop", "name": "www", "generation": 1}
    found = record({"partial": True, "metadata": metadata, "spec": whole["spec"], "status": SERVED})
    assert (found.status, found.derivation, found.values) == (ObjectStatus.LIVE, None, ("192.0.2.1",))
    assert found.owner is not None
    assert (found.owner.name, found.owner.is_source) == ("namespace shop", True)


def test_unreadable_zone_is_shared() -> None:
    zone = {"partial": True, "metadata": {"namespace": "shop", "name": "z"}, "spec": {}}
    assert summarize_status(zone) == ObjectStatus.SHARED
    assert parse_conditions(zone).items == ()


@pytest.mark.parametrize("derivation", DERIVATIONS, ids=lambda each: each.manager)
@pytest.mark.parametrize("namespace", ["own", "shop"])
@pytest.mark.parametrize("kind", ["A", "PTR", "DS"])
def test_commands_and_controllers_agree_on_derived_records(derivation: Derivation, namespace: str, kind: str) -> None:
    meta = {"labels": dict([derivation.label]), "annotations": {derivation.source_annotation: "source"}}
    stored = StoredRecordSet(record_set(f"{namespace}/www", {"name": "www", "type": kind}, meta))
    source = source_of(stored.parsed)
    assert stored.derivation is derivation_of(stored.parsed)
    assert stored.source_zone == (ObjectKey(namespace, source) if source else None)
