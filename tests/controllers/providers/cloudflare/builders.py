"""Builders of ZoneUnit items and Cloudflare records for unit tests."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from typing import Any

from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.cloudflare.codec import CloudflareRecord, parse_record
from controllers.providers.cloudflare.zoneunit.plan import ItemPlan, ObservedRecords, RecordSetState, plan_item
from controllers.providers.cloudflare.zoneunit.state import DesiredRecordSet, build_desired
from zonemodel.name import Fqdn

DOMAIN = Fqdn("example.com")
NOW = datetime(2026, 11, 30, 12, 0, tzinfo=UTC)
GRACE = timedelta(seconds=60)


def item(kind: str, owner: str, body: dict[str, Any], **more: Any) -> DesiredRecordSet:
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
    return build_desired(UnitRecordSet.model_validate(found), DOMAIN)


def a(owner: str, *addresses: str, **more: Any) -> DesiredRecordSet:
    return item("A", owner, {"addresses": list(addresses or ("192.0.2.1",))}, **more)


def cname(owner: str, target: str, **more: Any) -> DesiredRecordSet:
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


def observed(*records: CloudflareRecord, at: datetime = NOW) -> ObservedRecords:
    return ObservedRecords(records, at)


def plan(
    of: DesiredRecordSet,
    records: Iterable[CloudflareRecord] = (),
    known: RecordSetState = RecordSetState(),  # noqa: B008 - immutable
    at: datetime = NOW,
) -> ItemPlan:
    return plan_item(of, known, observed(*records, at=at), GRACE)
