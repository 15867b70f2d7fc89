"""Tests for the detection of a CNAME that would replace working records but leads nowhere."""

import pytest

from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.shared.dangling import PublishedRecord, find_dangling
from tests.controllers.providers.hosted.builders import DOMAIN
from tests.controllers.providers.hosted.harness import item


def published(text: str) -> PublishedRecord:
    """Parse `NAME TYPE [TARGET]`, with relative names."""
    name, kind, *target = text.split()
    return PublishedRecord(name, kind, f"{target[0]}.{DOMAIN}" if target else None)


@pytest.mark.parametrize(
    ("records", "is_dangling"),
    [
        (["www A"], True),
        (["www A", "app A"], False),
        (["www A", "app TXT"], True),
        (["www A", "* A"], False),
        (["www A", "app CNAME web", "web AAAA"], False),
        (["www A", "app CNAME www"], True),
        (["www A", "app NS"], False),
        (["www A", "app DNAME"], True),
        (["www A", "@ DNAME"], False),
        (["www CNAME missing"], False),
    ],
    ids=str,
)
def test_cname_dangles_if_its_name_would_stop_resolving(records: list[str], is_dangling: bool) -> None:
    existing = [published(each) for each in records]
    old = UnitRecordSet.model_validate(item("www", claim="old", type=existing[0].type, deletionRequested=True))
    new = UnitRecordSet.model_validate(item("www", type="CNAME", a=None, cname={"target": f"app.{DOMAIN}"}))
    assert find_dangling([old, new], existing, DOMAIN) == ({new.key} if is_dangling else set())
