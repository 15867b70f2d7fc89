"""Values as people paste them, and the errors about values and routing."""

import pytest

from dns_api.cli.console.routing import read_routing_form, routing_form
from dns_api.operations.change.rejection import explain_cause
from dns_api.operations.input.pasted import normalize_pasted, split_values
from dns_api.operations.input.routing import RoutingEdit, edit_routing
from dns_api.operations.input.values import InputError, format_as_typed, parse_value
from dns_api.operations.output.unicode_names import to_unicode
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import format_rdata
from lib.zonemodel.records.txt import encode_text
from tests.dns_api.operations.record_editing import editor

DKIM = '( "v=DKIM1; k=rsa; "\n\t  "p=MI(B" )  ; ----- DKIM key default for "a.example" :('
BODY = {"type": "A", "a": {"addresses": ["192.0.2.1"]}}


def parse(kind: str, text: str) -> list[str]:
    record_type = RecordType(kind)
    wires = [parse_value(record_type, each, "a.example") for each in split_values(kind, text)]
    return [format_rdata(record_type.code, each) for each in wires]


@pytest.mark.parametrize(
    ("kind", "text", "expected"),
    [
        ("TXT", f"{DKIM}\nother", ['"v=DKIM1; k=rsa; " "p=MI(B"', '"other"']),
        ("TXT", '(\n"a" ; first\n"b"\n)', ['"a" "b"']),
        ("TXT", '("a""b")', ['"a" "b"']),
        ("TXT", "(closed)\nsad :(\nv=spf1 (", ['"(closed)"', '"sad :("', '"v=spf1 ("']),
        ("TXT", '\ufeff"a"', ['"a"']),
        ("A", "\ufeff192.0.2.1", ["192.0.2.1"]),
        ("MX", "10 (\n mail ) ; office", ["10 mail.a.example."]),
        ("SSHFP", "1 1 ( 0123456789abcdef0123\n456789abcdef01234567 )", [f"1 1 {'0123456789abcdef' * 2}01234567"]),
    ],
)
def test_pasted_value(kind: str, text: str, expected: list[str]) -> None:
    assert parse(kind, text) == expected


@pytest.mark.parametrize(
    ("kind", "text", "message"),
    [
        ("TXT", '( "v=DKIM1; "\n"p=MI', "parentheses are not balanced"),
        ("TXT", f"default._domainkey\tIN\tTXT\t{DKIM}", "it is a whole record"),
        ("TXT", '"v=DKIM1"; k=rsa', "no unquoted semicolon"),
        ("CAA", "0 issue ca.example;account=1", "no unquoted semicolon"),
        ("A", "192.0.2.1 192.0.2.2", 'unexpected "192.0.2.2" after the value'),
    ],
)
def test_no_part_of_a_value_is_dropped(kind: str, text: str, message: str) -> None:
    with pytest.raises(InputError, match=message):
        parse(kind, text)


@pytest.mark.parametrize("text", ['("a")', "(", '( "a', "\ufeffa", 'a IN TXT "b"'])
def test_stored_text_that_looks_pasted_survives_an_edit(text: str) -> None:
    stored = format_rdata(RecordType.TXT.code, encode_text(text))
    assert parse("TXT", normalize_pasted(format_as_typed("TXT", stored)) + "\nnext") == [stored, '"next"']


@pytest.mark.parametrize(
    ("edit", "field", "message"),
    [
        (RoutingEdit(backup=["192.0.2.9"]), "backup", "a backup needs a health check; add one, or remove the backup"),
        (RoutingEdit("tcp://:1", ["192.0.2.1"]), "backup", "192.0.2.1 is already one of the values"),
        (RoutingEdit("tcp://:1", ["x"]), "backup", 'a backup must be an IPv4 address, got "x"'),
        (RoutingEdit(weights=["192.0.2.1=300"]), "weights", "a weight must be at most 255"),
        (RoutingEdit("tcp://:1 interval=0"), "health_check", "invalid health check: interval must be at least 1"),
        (RoutingEdit("http:// status=x"), "health_check", "invalid health check: status must be a whole number"),
        (RoutingEdit("tcp://"), "health_check", "invalid health check: port is required for TCP"),
    ],
)
def test_routing_error_is_a_sentence_at_its_field(edit: RoutingEdit, field: str, message: str) -> None:
    with pytest.raises(InputError) as raised:
        edit_routing(RecordType.A, None, BODY, edit)
    assert (raised.value.field, str(raised.value)) == (field, message)


def test_rejection_of_routing_names_no_field_path() -> None:
    (record,) = editor("www 60 A 192.0.2.1\n").records
    cause = explain_cause("spec.options.routing.weighted[0].weight", "must be at most 255", record)
    assert cause == ("weights", "a weight must be at most 255")


@pytest.mark.parametrize("lines", ["192.0.2.1=80", "blue=192.0.2.1=80", "b=192.0.2.1=1\n192.0.2.1=192.0.2.1=2"])
def test_weights_read_as_they_were_typed(lines: str) -> None:
    routing = edit_routing(RecordType.A, None, BODY, read_routing_form({"weights": lines, "routing": ""}))
    assert routing_form({"options": {"routing": routing}})["weights"] == lines


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("*.xn--bcher-kva.example", "*.bücher.example"),
        ("10 xn--bcher-kva.example.", "10 bücher.example."),
        ("www.example", ""),
        ("xn--a.example", ""),
        ("xn--ab-g4t.example", ""),
    ],
)
def test_unicode_form(text: str, expected: str) -> None:
    assert to_unicode(text) == expected
