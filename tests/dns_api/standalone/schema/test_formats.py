"""Tests for OpenAPI string formats."""

import pytest

from dns_api.standalone.schema.formats import matches_format


@pytest.mark.parametrize(
    ("name", "good", "bad"),
    [
        ("date-time", ["2026-11-30T10:00:00Z", "2026-11-30t10:00:00.5+01:00"], ["2026-11-30", "2026-11-30T25:00:00Z"]),
        ("byte", ["", "YQ==", "YWI=", "YWJj", "+/+/"], ["Y", "YQ", "YQ=", "a b=", "YQ==YQ=="]),
        ("ipv4", ["192.0.2.1", "192.0.2.01"], ["192.0.2", "2001:db8::1", "192.0.2.256"]),
        ("ipv6", ["2001:db8::1", "::"], ["192.0.2.1", "2001:db8:::1", "fe80::1%eth0"]),
    ],
)
def test_format_accepts_only_valid_strings(name: str, good: list[str], bad: list[str]) -> None:
    assert [text for text in good if not matches_format(name, text)] == []
    assert [text for text in bad if matches_format(name, text)] == []
