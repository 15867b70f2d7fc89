"""The cheap test that decides whether an edit of records needs a prediction."""

from collections.abc import Sequence
from typing import Any
from unittest.mock import AsyncMock

import pytest

from dns_api.operations.change.predict.predictor import _may_reach_public_zone
from dns_api.operations.change.proposal import Effect
from dns_api.operations.change.records import Change
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Record
from lib.kube.errors import Forbidden
from tests.support import objects

PRIVATE, PUBLIC = "10.0.0.5", "192.0.2.5"


def build_zone(domain: str, name: str, provider: str, **spec: Any) -> StoredZone:
    zone = objects.zone(domain, name, provider=objects.provider_ref(provider), spec=spec, namespace="dns")
    return StoredZone.parse(zone | {"status": {"nameServers": [f"ns.{domain}"]}})


LAN = build_zone("home.example.com", "lan", "hosted")
DELEGATED = build_zone("home.example.com", "lan", "hosted", delegation={})
PARENT = build_zone("example.com", "parent", "route53")
HOSTED_PARENT = build_zone("example.com", "parent", "hosted")
VIEW = build_zone("home.example.com", "public", "route53")
INCLUDER = build_zone("home.example.com", "public", "route53", include={"name": "lan"})
PARENT_THAT_INCLUDES = build_zone("example.com", "parent", "route53", include={"name": "lan"})


@pytest.mark.parametrize(
    ("zone", "label", "address", "related", "expected"),
    [
        pytest.param(LAN, "nas", PRIVATE, [INCLUDER], True, id="a public view includes a private address"),
        pytest.param(LAN, "nas", PUBLIC, [INCLUDER], False, id="a public view includes a public address"),
        pytest.param(LAN, "nas", PRIVATE, [VIEW], False, id="the public view includes nothing"),
        pytest.param(LAN, "nas", PRIVATE, [PARENT_THAT_INCLUDES], False, id="another domain cannot include the zone"),
        pytest.param(DELEGATED, "ns", PUBLIC, [PARENT], True, id="glue in a public parent"),
        pytest.param(DELEGATED, "ns", PRIVATE, [HOSTED_PARENT], False, id="glue in a parent that is not public"),
        pytest.param(DELEGATED, "ns", PUBLIC, [INCLUDER], False, id="a view is not a parent"),
        pytest.param(DELEGATED, "nas", PRIVATE, [PARENT], False, id="not the name of a name server"),
        pytest.param(LAN, "ns", PRIVATE, [PARENT], False, id="no delegation"),
        pytest.param(LAN, "nas", PRIVATE, None, True, id="unknown relatives and a private address"),
        pytest.param(LAN, "nas", PUBLIC, None, False, id="unknown relatives and a public address"),
    ],
)
async def test_new_record_may_be_copied_to_a_public_zone(
    zone: StoredZone, label: str, address: str, related: Sequence[StoredZone] | None, expected: bool
) -> None:
    """`related` is None if the user may not list Zones."""
    reader = AsyncMock(Reader)
    if related is None:
        reader.list_zones_above.side_effect = Forbidden("zones is forbidden")
    else:
        reader.list_zones_above.return_value = [zone, *related]
    record = Record(objects.record_set(label, address, zone="lan", namespace="dns"), zone.domain)
    assert await _may_reach_public_zone(reader, [Effect(zone, [Change(None, record)])]) is expected
