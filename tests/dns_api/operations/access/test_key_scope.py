"""The names and types of an update key, as people type them."""

import pytest

from dns_api.operations.access.key_scope import parse_key_names, parse_key_types
from dns_api.operations.input.values import InputError


@pytest.mark.parametrize(
    ("text", "name"),
    [
        *((each, "home") for each in ("Home", "home.", "home.example.com", "HOME.Example.com.")),
        *((each, "@") for each in ("@", "example.com", "example.com.")),
        ("*.LAN.example.com", "*.lan"),
        ("büro", "xn--bro-hoa"),
        ("notexample.com", "notexample.com"),
    ],
)
def test_name_is_made_relative(text: str, name: str) -> None:
    assert parse_key_names([text], ["example.com"]) == {"example.com": [name]}


def test_full_name_applies_only_in_its_zone() -> None:
    assert parse_key_names(["a", "b.x.test"], ["x.test", "y.test"]) == {"x.test": ["a", "b"], "y.test": ["a"]}
    with pytest.raises(InputError, match=r"none of the names is in y\.test"):
        parse_key_names(["b.x.test"], ["x.test", "y.test"])


@pytest.mark.parametrize("text", ["", ".", "a..b", "a b", "https://a", "home.example.net.", "a" * 300])
def test_invalid_name_is_refused(text: str) -> None:
    with pytest.raises(InputError, match=r"is not a name|is outside the zone") as raised:
        parse_key_names([text], ["example.com"])
    assert raised.value.field == "names"


def test_types() -> None:
    assert parse_key_types(["a", "A", "txt", "*", "TYPE65280"]) == ["A", "TXT", "*", "TYPE65280"]
    with pytest.raises(InputError, match="'AA' is not a record type"):
        parse_key_types(["AA"])
