"""Tests for YAML request body decoding."""

import pytest

from dns_api.standalone.apiserver.decoding import decode_yaml
from dns_api.standalone.apiserver.request import OWNER
from dns_api.standalone.status import ApiError
from lib.base.untrusted.yaml import MAX_ALIASED_CHARS


def bomb(depth: int) -> bytes:
    """Build a YAML document whose aliases expand to 10 ** depth items."""
    lines = ["a0: &a0 [x, x, x, x, x, x, x, x, x, x]"]
    lines += [f"a{each}: &a{each} [{', '.join([f'*a{each - 1}'] * 10)}]" for each in range(1, depth)]
    return "\n".join(lines).encode()


def test_yaml_aliases_are_expanded() -> None:
    assert decode_yaml(b"a: &a {x: 1}\nb: *a\nc: '* & *'\n", OWNER) == {"a": {"x": 1}, "b": {"x": 1}, "c": "* & *"}


@pytest.mark.timeout(60)
@pytest.mark.parametrize(
    ("content", "why"),
    [
        (bomb(12), "expand to more than"),
        (b"a: &a '" + b"x" * (MAX_ALIASED_CHARS // 8) + b"'\nb: [" + b"*a, " * 9 + b"]", "expand to more than"),
        (b"a: &a [*a]", "refers to itself"),
        (b"a: &a {b: {c: *a}}", "refers to itself"),
        (b"a: *b # &", "undefined alias"),
        (b"[" * 100_000 + b"]" * 100_000, "nest"),
    ],
    ids=["nested-aliases", "long-string", "recursive", "indirectly-recursive", "undefined-alias", "deep-nesting"],
)
def test_yaml_with_unsafe_aliases_or_nesting_is_rejected(content: bytes, why: str) -> None:
    with pytest.raises(ApiError, match=why) as exc_info:
        decode_yaml(content, OWNER)
    assert exc_info.value.code == 400


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("2026-01-01", "2026-01-01"),
        ("2026-01-01T00:00:00Z", "2026-01-01T00:00:00Z"),
        ("12:30", "12:30"),
        ("190:20:30", "190:20:30"),
        ("1e3", 1000),
        ("1.5e3", 1500),
        ("1.0", 1),
        ("010", 8),
        ("0x1F", 31),
        ("1.2.3", "1.2.3"),
        ("yes", True),
        ("=", "="),
        ("99999999999999999999", 1e20),
        ("{2: a, 1.5: b, true: c}", {"2": "a", "1.5": "b", "true": "c"}),
    ],
)
def test_yaml_scalars_are_converted_to_json_values(text: str, value: object) -> None:
    decoded = decode_yaml(f"v: {text}".encode(), OWNER)["v"]
    assert (decoded, type(decoded)) == (value, type(value))


@pytest.mark.parametrize(
    "text",
    [".inf", ".nan", "!!binary aGk=", "!!set {a, b}", "{null: a}", "{[a]: b}", "!!bool x", "!!int ''", "!!timestamp x"],
)
def test_yaml_without_json_equivalent_is_rejected(text: str) -> None:
    with pytest.raises(ApiError) as exc_info:
        decode_yaml(f"v: {text}".encode(), OWNER)
    assert exc_info.value.code == 400
