"""Tests for status that earlier versions stored."""

from __future__ import annotations

from pathlib import Path

from controllers.api.group import ZONE_UNITS
from tests.controllers.providers.cloudflare.harness import Harness, a


async def test_record_ids_in_the_old_format_keep_ownership(tmp_path: Path) -> None:
    async with Harness(tmp_path) as env:
        await env.ready_zone()
        await env.publish(a("www", "192.0.2.1", name="www"))
        unit, ids = env.unit, env.record_ids("www")
        assert unit is not None
        await env.stop_manager()
        patch = [{"op": "replace", "path": "/status/recordSets/0/provider/data", "value": {"recordIDs": ids}}]
        await env.client.patch_json(
            ZONE_UNITS, patch, namespace=unit.key.namespace, name=unit.key.name, subresource="status"
        )
        await env.start_manager()
        await env.publish(a("www", "192.0.2.1", "192.0.2.2", name="www"))
        await env.wait_until(lambda: len(env.record_ids("www")) == 2)
        assert set(ids) < set(env.record_ids("www"))
