"""What a snapshot holds: free items as they are written, all others as they were last served."""

from __future__ import annotations

from typing import Any

import pytest

from controllers.providers.hosted.zoneunit.snapshot import (
    DEFAULT_TTL_S,
    Disposition,
    RecordKey,
    build_content,
    needs_base,
)
from tests.controllers.providers.hosted.builders import build_items, single_item
from tests.controllers.providers.hosted.harness import item
from zonemodel.name import OwnerName
from zonemodel.records import RecordType

WWW = RecordKey("www", RecordType.A)
OLD = single_item(item("www", "192.0.2.1")).entry
assert OLD is not None


@pytest.mark.parametrize(
    ("written", "served_before", "frozen", "fate", "address"),
    [
        (item("www", "192.0.2.2"), True, False, Disposition.SERVED, "192.0.2.2"),
        (item("www", "192.0.2.2"), False, False, Disposition.SERVED, "192.0.2.2"),
        (item("www", "192.0.2.2", allowed=False), True, False, Disposition.DEFERRED, "192.0.2.1"),
        (item("www", "192.0.2.1", allowed=False), True, False, Disposition.SERVED, "192.0.2.1"),
        (item("www", "192.0.2.2", allowed=False), False, False, Disposition.DEFERRED, None),
        (item("www", "192.0.2.2"), True, True, Disposition.DEFERRED, "192.0.2.1"),
        (item("www", "192.0.2.2"), False, True, Disposition.DEFERRED, None),
        (item("www", "256.0.2.2"), True, False, Disposition.INVALID, "192.0.2.1"),
        (item("www", "256.0.2.2"), False, False, Disposition.INVALID, None),
        (item("www", deletionRequested=True), True, False, Disposition.DELETING, None),
        (item("www", deletionRequested=True, allowed=False), True, False, Disposition.DELETING, None),
        (item("www", deletionRequested=True), True, True, Disposition.DELETING, None),
    ],
)
def test_fate_of_one_item(
    written: dict[str, Any], served_before: bool, frozen: bool, fate: Disposition, address: str | None
) -> None:
    assert OLD is not None
    content = build_content([build_items(written)], {WWW: OLD} if served_before else {}, frozen)
    assert content.dispositions == ((fate,),)
    line = content.entries.get(WWW)
    body = line.record.a if line is not None else None
    assert (body.addresses[0] if body is not None else None) == address


ALIAS = RecordKey("ns1", RecordType.CNAME)
HOSTS = frozenset({OwnerName("ns1")})


def alias(target: str, **more: Any) -> dict[str, Any]:
    return item("ns1", type="CNAME", cname={"target": target}, **more)


@pytest.mark.parametrize(
    ("written", "fate"),
    [
        (alias("new.test"), Disposition.CNAME_AT_NAME_SERVER),
        (alias("old.test"), Disposition.CNAME_AT_NAME_SERVER),
        (alias("new.test", deletionRequested=True), Disposition.DELETING),
        (item("ns1"), Disposition.SERVED),
        (item("ns2", type="CNAME", cname={"target": "new.test"}), Disposition.SERVED),
    ],
)
def test_alias_does_not_come_where_a_name_server_has_its_addresses(written: dict[str, Any], fate: Disposition) -> None:
    content = build_content([build_items(written)], {}, False, HOSTS)
    assert content.dispositions == ((fate,),)
    assert ALIAS not in content.entries


def test_alias_that_was_served_before_a_name_server_came_stays_as_it_was() -> None:
    old = single_item(alias("old.test")).entry
    assert old is not None
    items = build_items(alias("new.test"))
    assert needs_base([items], False, HOSTS)
    content = build_content([items], {ALIAS: old}, False, HOSTS)
    assert content.dispositions == ((Disposition.CNAME_AT_NAME_SERVER,),)
    assert content.entries == {ALIAS: old}


def test_of_two_items_with_one_identity_the_first_is_served() -> None:
    content = build_content(
        [build_items(item("www", claim="a")), build_items(item("www", "192.0.2.9", claim="b"))], {}, False
    )
    assert content.dispositions == ((Disposition.SERVED,), (Disposition.DUPLICATE,))
    assert content.entries == {WWW: OLD}


def test_item_that_leaves_makes_room_for_another_of_its_identity() -> None:
    items = build_items(item("www", claim="a", deletionRequested=True), item("www", "192.0.2.9", claim="b"))
    assert build_content([items], {}, False).dispositions == ((Disposition.DELETING, Disposition.SERVED),)


def test_record_that_no_item_holds_any_more_leaves_the_snapshot() -> None:
    assert OLD is not None
    assert build_content([build_items()], {WWW: OLD}, True).entries == {}


@pytest.mark.parametrize(
    ("written", "frozen", "needed"),
    [
        (item("www"), False, False),
        (item("www"), True, True),
        (item("www", allowed=False), False, True),
        (item("www", "256.1.1.1"), False, True),
        (item("www", allowed=False, deletionRequested=True), False, False),
    ],
)
def test_what_was_served_before_matters_only_where_something_is_held(
    written: dict[str, Any], frozen: bool, needed: bool
) -> None:
    assert needs_base([build_items(written)], frozen) is needed


@pytest.mark.parametrize(
    ("written", "fault"),
    [
        (item("www", type="MX"), "mx is missing"),
        (item("www", "1.2.3"), "a: Expected 4 octets in '1.2.3'"),
        (item("w" * 64), "a: "),
        (item(".".join(["w" * 62] * 4)), "octets in wire format"),
        (
            item("www", type="TXT", txt={"values": [f"{n:02}{'x' * 3998}" for n in range(17)]}),
            "txt: takes 68476 octets in a message, allowed are 65253",
        ),
    ],
)
def test_item_without_a_wire_form_says_why(written: dict[str, Any], fault: str) -> None:
    found = single_item(written)
    assert found.entry is None
    assert fault in found.error


def test_only_the_body_of_the_type_is_served_and_ttl_has_a_default() -> None:
    line = single_item(item("www", ttl=None, txt={"values": ["x"]})).entry
    assert line is not None
    assert line.record.dump() == {"name": "www", "type": "A", "ttl": DEFAULT_TTL_S, "a": {"addresses": ["192.0.2.1"]}}
