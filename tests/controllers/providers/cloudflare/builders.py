"""Builders of ZoneUnit items and Cloudflare records for unit tests."""

from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from typing import Any

from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.cloudflare.codec import CloudflareRecord, parse_record
from controllers.providers.cloudflare.records import CloudflareRecords
from controllers.providers.shared.lifecycle.model import Item
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.state import NO_RECORDS, RecordSetState
from lib.zonemodel.name import Fqdn
from tests.controllers.providers.shared.planning import plan_all

DOMAIN = Fqdn("example.com")
NOW = datetime(2026, 11, 30, 12, 0, tzinfo=UTC)
CODEC = CloudflareRecords()
GRACE = timedelta(seconds=60)


def item(kind: str, owner: str, body: dict[str, Any], **more: Any) -> Item:
    found = {
        "recordSetNamespace": "team",
        "recordSetName": more.pop("claim", f"{owner}-{kind}".lower()),
        "observedGeneration": 1,
        "name": owner,
        "type": kind,
        "ttl": 300,
        kind.lower(): body,
        **more,
    }
    return CODEC.convert(UnitRecordSet.model_validate(found), DOMAIN)


def a(owner: str, *addresses: str, **more: Any) -> Item:
    return item("A", owner, {"addresses": list(addresses or ("192.0.2.1",))}, **more)


def cname(owner: str, target: str, **more: Any) -> Item:
    return item("CNAME", owner, {"target": target}, **more)


def record_id(number: int) -> str:
    return f"{number:032x}"


def record(
    number: int, kind: str = "A", name: str = "www.example.com", content: str = "192.0.2.1", **more: Any
) -> CloudflareRecord:
    return parse_record(
        {
            "id": record_id(number),
            "type": kind,
            "name": name,
            "content": content,
            "ttl": 300,
            "proxied": False,
            "created_on": "2026-11-30T12:00:00Z",
            **more,
        }
    )


def plan(
    of: Item,
    records: Iterable[CloudflareRecord] = (),
    known: RecordSetState = NO_RECORDS,
    at: datetime = NOW,
) -> Plan:
    return plan_all(CODEC, [of], {of.key: known}, records, at)[0]
