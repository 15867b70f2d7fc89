"""Tests for wildcard matching (RFC 4592 sections 2.2.1 and 3.3.1)."""

import pytest

from lib.zonemodel.name import NameTree

RFC_4592 = NameTree.from_owners(["@", "*", "sub.*", "host1", "_ssh._tcp.host1", "_ssh._tcp.host2", "subdel"])


@pytest.mark.parametrize(
    ("name", "source"),
    [
        ("@", "@"),
        ("host1", "host1"),
        ("host3", "*"),
        ("foo.bar", "*"),
        ("*", "*"),
        ("_tcp.host1", "_tcp.host1"),
        ("host2", "host2"),
        ("_telnet._tcp.host1", None),
        ("ghost.*", None),
        ("sub.*", "sub.*"),
        ("host.subdel", None),
    ],
)
def test_wildcard_matching_follows_rfc_4592_examples(name: str, source: str | None) -> None:
    assert RFC_4592.matching_owner(name) == source


def test_missing_name_has_no_match_without_wildcard() -> None:
    tree = NameTree.from_owners(["@", "www", "a.b"])
    assert [tree.matching_owner(each) for each in ("mail", "x.www", "b", "c.b")] == [None, None, "b", None]
