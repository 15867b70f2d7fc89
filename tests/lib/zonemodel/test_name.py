"""Tests for domain name conversion and validation."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lib.zonemodel.name import (
    APEX,
    Fqdn,
    OwnerName,
    WireName,
    is_within,
    label_text,
    owner_fqdn,
    relative_to,
    to_wire,
    validate_absolute_name,
    validate_domain_name,
    validate_name_length,
    validate_owner_name,
    wire_labels,
)
from tests.lib.zonemodel.strategies import NAMES
from tests.support.wire_names import from_labels


@given(NAMES, NAMES)
def test_owner_and_fqdn_are_inverse(owner: str, domain: str) -> None:
    assert relative_to(owner_fqdn(OwnerName(owner), Fqdn(domain)), Fqdn(domain)) == owner


@given(NAMES)
def test_apex_is_the_domain_itself(domain: str) -> None:
    assert owner_fqdn(APEX, Fqdn(domain)) == domain
    assert relative_to(Fqdn(domain), Fqdn(domain)) == APEX


def test_relative_to_requires_label_boundary() -> None:
    assert relative_to(Fqdn("notexample.com"), Fqdn("example.com")) is None
    assert relative_to(Fqdn("com"), Fqdn("example.com")) is None


@given(NAMES)
def test_wire_form_has_length_octets_and_ends_in_the_root(name: str) -> None:
    wire = to_wire(name)
    assert wire == to_wire(name + ".")
    assert [label.decode() for label in wire_labels(wire)] == name.split(".")
    assert len(wire) == len(name) + 2


@given(st.lists(st.binary(min_size=1, max_size=63), max_size=3))
def test_binary_labels_round_trip(labels: list[bytes]) -> None:
    assert wire_labels(from_labels(labels)) == labels


@pytest.mark.parametrize("root", ["", "."])
def test_root_is_one_zero_octet(root: str) -> None:
    assert to_wire(root) == b"\0"
    assert wire_labels(to_wire(root)) == []


@pytest.mark.parametrize(
    ("name", "expected_error"),
    [
        ("a..b", "label of 0 octets; the length must be 1 to 63"),
        (".a", "label of 0 octets"),
        ("a" * 64, "label of 64 octets; the length must be 1 to 63"),
        (".".join(["a" * 63] * 4), "is 257 octets in wire format; the maximum is 255"),
        ("ä.example", "ascii"),
    ],
)
def test_to_wire_rejects_invalid_names(name: str, expected_error: str) -> None:
    with pytest.raises(ValueError, match=expected_error):
        to_wire(name)


def test_to_wire_accepts_maximum_length_name() -> None:
    assert len(to_wire(".".join(["a" * 63] * 3 + ["a" * 61]))) == 255


@pytest.mark.parametrize(
    ("name", "apex", "expected"),
    [
        ("example.com", "example.com", True),
        ("a.b.example.com", "example.com", True),
        ("example.com", "", True),
        ("notexample.com", "example.com", False),
        ("com", "example.com", False),
        ("example.org", "example.com", False),
    ],
)
def test_is_within_compares_whole_labels(name: str, apex: str, expected: bool) -> None:
    assert is_within(to_wire(name), to_wire(apex)) is expected


def test_is_within_ignores_length_bytes_inside_labels() -> None:
    assert not is_within(WireName(b"\x05a\x03com\0"), to_wire("com"))


@pytest.mark.parametrize("owner", ["@", "*", "*.app", "www", "a.b.c", "0", "xn--bcher-kva", "a-b", "a" * 63])
def test_valid_owner_names_are_accepted(owner: str) -> None:
    assert validate_owner_name(owner) is None


@pytest.mark.parametrize("owner", ["_dmarc", "s1._domainkey", "*._domainkey", "old_host", "_", "a_", "176/28"])
def test_underscores_and_classless_labels_are_accepted(owner: str) -> None:
    assert validate_owner_name(owner) is None


@pytest.mark.parametrize(
    ("owner", "expected_error"),
    [
        ("", "empty"),
        ("WWW", "lowercase"),
        ("www.", "must not end in a dot"),
        ("a..b", "empty label"),
        (".a", "empty label"),
        ("*.", '(use "*")'),
        ("*.*", "label '*'"),
        ("a.*", "label '*'"),
        ("**", "label '**'"),
        ("@.a", "label '@'"),
        ("-a", "label '-a'"),
        ("a-", "label 'a-'"),
        ("a b", "label 'a b'"),
        ("a\n", "label 'a"),
        ("a/b", "label 'a/b'"),
        ("*.App.", '(use "*.app")'),
        ("www.example.com.", '(use "www")'),
        ("example.com.", '(use "@")'),
        ("bücher", "xn--"),
        ("a" * 64, "64 octets; the length must be 1 to 63"),
        (".".join(["a" * 60] * 5), "in wire format; the maximum is 255"),
    ],
)
def test_invalid_owner_names_are_rejected(owner: str, expected_error: str) -> None:
    assert expected_error in str(validate_owner_name(owner, "example.com"))


def test_domain_name_rejects_wildcards_and_prefixes() -> None:
    assert validate_domain_name("example.com") is None
    assert validate_domain_name("com") is None
    for invalid in ("*.example.com", "@", "192.0.2.0/24", "example.com.", ""):
        assert validate_domain_name(invalid) is not None


def test_targets_may_have_underscored_labels() -> None:
    assert validate_domain_name("_x1.acm-validations.example.net") is None
    assert validate_domain_name("*.example.net") is not None


def test_name_length_includes_zone_name() -> None:
    owner = ".".join(["a" * 63] * 3)
    assert validate_name_length(OwnerName(owner), Fqdn("b" * 61)) is None
    expected_error = validate_name_length(OwnerName(owner), Fqdn("b" * 62))
    assert expected_error is not None
    assert "is 256 octets in wire format; the maximum is 255" in expected_error
    assert len(expected_error) < 200


@given(NAMES)
def test_valid_domain_names_can_be_encoded(name: str) -> None:
    if validate_domain_name(name) is None:
        assert to_wire(name)


@given(st.binary(min_size=1, max_size=50).filter(lambda octets: not octets.startswith(b"*")))
def test_instance_name_can_have_any_octets(octets: bytes) -> None:
    name = f"{label_text(octets)}._ipp._tcp"
    assert validate_owner_name(name) is validate_absolute_name(f"{name}.example") is None
    assert wire_labels(to_wire(name)) == [octets.lower(), b"_ipp", b"_tcp"]


@pytest.mark.parametrize(
    ("name", "problem"),
    [
        ("My Printer._ipp._tcp", 'use "my\\032printer._ipp._tcp"'),
        ("\\097\\032._ipp._tcp", 'use "a\\032._ipp._tcp"'),  # A second spelling would bypass conflicts and grants.
        ("\\042._ipp._tcp", "asterisk"),
        ("a\\256._ipp._tcp", "invalid escape"),
        ("a\\032" * 32 + "._ipp._tcp", "64 octets"),
        ("\\032" * 62 + "._ipp._tcp", "including escapes"),
        ("a\\032b._ipp._TCP", "lowercase"),
        ("a\\032b.ipp", "invalid label"),
        ("x.a\\032b._ipp._tcp", "invalid label"),
    ],
)
def test_instance_name_has_one_spelling(name: str, problem: str) -> None:
    assert problem in str(validate_owner_name(name))
    assert validate_absolute_name(name) is not None
