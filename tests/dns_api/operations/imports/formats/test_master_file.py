"""Tests for the lines of a master file that have no standard record type."""

import pytest

from controllers.providers.shared.source_zone import SkipReason, SourceZone
from dns_api.operations.imports.formats.master_file import read_master_text


def read(owner: str, kind: str) -> SourceZone:
    return read_master_text(f"@ 60 SOA ns admin 1 1 1 1 1\n{owner} 60 {kind} lb.example.net.", "example.test", "db")


@pytest.mark.parametrize("kind", ["ALIAS", "ANAME"])
def test_alias_line_becomes_an_alias_for_each_address_type(kind: str) -> None:
    source = read("www", kind)
    assert [(each.type, each.target) for each in source.aliases] == [
        ("A", "lb.example.net"),
        ("AAAA", "lb.example.net"),
    ]
    assert source.skipped == []


@pytest.mark.parametrize(
    ("owner", "kind"),
    [("www", "URL"), ("a..b", "ALIAS"), ("one.test.", "ALIAS")],
    ids=["other type", "no owner", "other zone"],
)
def test_other_unparsed_line_is_skipped_with_its_location(owner: str, kind: str) -> None:
    source = read(owner, kind)
    assert [(each.reason, each.detail[:5]) for each in source.skipped] == [(SkipReason.UNREADABLE, "db:2:")]
    assert source.aliases == []
