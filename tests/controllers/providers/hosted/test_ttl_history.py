"""Tests for the TTL history that is stored on a hosted zone's manifest."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest

from controllers.providers.hosted.zoneunit.ttl_history import TTL_HISTORY, read_ttl_history
from controllers.providers.hosted.zoneunit.view import ManifestObject, parse_hosted_object
from controllers.providers.shared.ttl_history import TtlHistory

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
