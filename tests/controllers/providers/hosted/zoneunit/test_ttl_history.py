"""Tests for the TTL history that is stored on a hosted zone's manifest."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from controllers.providers.hosted.zoneunit.content import desired_entries
from controllers.providers.hosted.zoneunit.layout import build_layout
from controllers.providers.hosted.zoneunit.ttl_history import TTL_HISTORY, build_annotations, read_ttl_history
from controllers.providers.hosted.zoneunit.view import ManifestObject, parse_hosted_object
from controllers.providers.shared.ttl_history import TtlHistory
from lib.zonemodel.hosted_zone import NameServer
from tests.controllers.providers.hosted.builders import build_items, header, manifest, text_item
from tests.controllers.providers.hosted.harness import item

NOW = datetime(2026, 1, 2, tzinfo=UTC)
YESTERDAY = NOW - timedelta(days=1)


@pytest.mark.parametrize(("created", "wait_s"), [(YESTERDAY, 0), (NOW, 3600)], ids=["original", "restored"])
def test_history_is_unknown_before_the_manifest_was_created(created: datetime, wait_s: int) -> None:
    saved = TtlHistory(since_s=int(YESTERDAY.timestamp())).retire([("192.0.2.1", 60)], YESTERDAY)
    annotations = {TTL_HISTORY: saved.model_dump_json(by_alias=True)}
    metadata = {"name": "zone", "creationTimestamp": created.isoformat(), "annotations": annotations}
    manifest = parse_hosted_object({"metadata": metadata, "spec": {"domainName": "example.com"}})
    assert isinstance(manifest, ManifestObject)
    history = read_ttl_history(manifest, NOW)
    assert {history.remaining_s(address, NOW, 3600) for address in ("192.0.2.1", "192.0.2.2")} == {wait_s}


GLUE = {"name": "ns1.example.test", "addresses": ["192.0.2.53"]}


def wait_after(
    old: list[dict[str, Any]] | None, *, restored: bool = False, servers: Sequence[Any] = (), soa_ttl_s: int = 3600
) -> int:
    """Return how long 192.0.2.1 may be cached once an empty zone with GLUE replaces the `old` records and `servers`."""
    history = TtlHistory(since_s=0).model_dump_json(by_alias=True)
    new_header = replace(header(), name_servers=(NameServer.model_validate(GLUE),))
    before = manifest(soa=new_header.soa.dump() | {"ttl": soa_ttl_s}, nameServers=servers)
    before = replace(before, meta=replace(before.meta, annotations={TTL_HISTORY: history}))
    published = None if old is None else desired_entries([build_items(*old)])
    layout = build_layout("zone", new_header, {}, 0, None)
    annotations = build_annotations(before, published, layout, NOW, restored=restored, signed=False)
    return TtlHistory.model_validate_json(annotations[TTL_HISTORY]).remaining_s("192.0.2.1", NOW, 777)


@pytest.mark.parametrize(
    ("old", "changes", "wait_s"),
    [
        ([], {}, 0),
        (None, {}, 777),
        ([], {"restored": True}, 777),
        ([item("www")], {}, 60),
        ([item("www", "192.0.2.2")], {}, 0),
        ([item("www", type="CNAME", a=None, cname={"target": "x.test"})], {}, 60),
        ([text_item("www", "x")], {}, 0),
        ([], {"servers": [GLUE]}, 0),
        ([], {"servers": [GLUE], "soa_ttl_s": 90}, 90),
        ([], {"servers": [GLUE | {"addresses": ["192.0.2.1"]}]}, 3600),
        ([], {"servers": [{"name": "ns.test"}]}, 0),
    ],
)
def test_history_records_what_may_have_led_to_an_address(
    old: list[dict[str, Any]] | None, changes: dict[str, Any], wait_s: int
) -> None:
    assert wait_after(old, **changes) == wait_s
