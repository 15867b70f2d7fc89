"""Build the revisions of a zone's history, and store them in the fake API server."""

from functools import reduce
from operator import xor
from typing import Any

from controllers.api.zone_history import RecordChange, Revision, ZoneHistorySpec, content_of, record_checksum
from controllers.api.zone_unit import ZoneUnitSpec
from lib.kube.objects import Manifest
from tests.dns_api.operations.objects import build, store, zone, zone_class
from tests.lib.kube.fake_api import FakeApi


def change(key: str, old: Manifest | None, new: Manifest | None, source: str | None = None) -> RecordChange:
    namespace, _, name = key.rpartition("/")
    return RecordChange(namespace=namespace or "own", record_set=name, old=old, new=new, source=source)


def revision(number: int, *changes: RecordChange, incomplete: bool = False) -> Revision:
    return Revision(number=number, time=f"2026-01-0{number}T00:00:00.000000Z", changes=changes, incomplete=incomplete)


def publish(api: FakeApi, published: Manifest, *revisions: Revision, **fields: Any) -> None:
    """Store a Zone with its ZoneUnit and an up-to-date history."""
    items = ZoneUnitSpec.model_validate(published["spec"]).record_sets
    checksum = reduce(xor, (record_checksum(each.key, content_of(each)) for each in items), 0)
    spec = ZoneHistorySpec().extend(revisions, checksum).dump() | fields
    store(api, zone(), zone_class(), published, build("ZoneHistory", "z", spec))
