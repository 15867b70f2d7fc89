"""The capital letters of targets, which typed bodies cannot hold."""

from typing import Any

import pytest

from lib.base.field import Field
from lib.zonemodel.records import RecordBodies, RecordType, decode_rrset, decode_spelling, encode_bodies, validate_body
from lib.zonemodel.records.model import ToggleState
from lib.zonemodel.records.rdata import parse_rdatas

CNAME = {"type": "CNAME", "cname": {"target": "a.test"}}


def invalid_paths(record: dict[str, Any]) -> list[str]:
    return [error.field for error in validate_body(Field("spec", record), lambda _: ToggleState.ON)]


@pytest.mark.parametrize(
    ("kind", "texts", "spelling"),
    [
        ("CNAME", ["A.test."], ["A.test."]),
        ("NS", ["a.test.", "B.test."], ["B.test."]),
        ("MX", ["65 a.test.", "66 B.test."], ["66 B.test."]),  # The preferences are the octets of capital letters.
        ("MX", ["10 a.test."], None),
        ("PTR", ["A.test."], None),
    ],
)
def test_round_trip(kind: str, texts: list[str], spelling: list[str] | None) -> None:
    record_type = RecordType(kind)
    rdatas = parse_rdatas(record_type.code, texts)
    body = decode_rrset(record_type, rdatas)
    body |= decode_spelling(record_type, body, rdatas)
    assert body.get("spelling") == spelling
    assert invalid_paths({"type": kind, **body}) == []
    assert set(encode_bodies(RecordBodies.model_validate(body), record_type)) == set(rdatas)


@pytest.mark.parametrize(
    ("record", "path"),
    [
        ({**CNAME, "spelling": ["B.test."]}, "spec.spelling[0]"),
        ({**CNAME, "spelling": ["A.test"]}, "spec.spelling[0]"),
        ({"type": "A", "a": {"addresses": ["192.0.2.1"]}, "spelling": ["192.0.2.1"]}, "spec.spelling"),
    ],
)
def test_spelling_must_match_the_body(record: dict[str, Any], path: str) -> None:
    assert invalid_paths(record) == [path]


def test_spelling_cannot_add_a_record() -> None:
    assert encode_bodies(RecordBodies.model_validate({**CNAME, "spelling": ["B.test."]})) == (b"\1a\4test\0",)
