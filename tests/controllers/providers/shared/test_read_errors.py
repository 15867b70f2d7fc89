"""Tests that persistent read errors are visible in status."""

from pathlib import Path
from typing import Any

import pytest

from controllers.api.group import RECORD_SETS, ZONES
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from lib.kube.objects import ResourceRef
from tests.controllers.providers.shared.conftest import Harness


async def test_zone_reports_read_errors_until_they_end(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    watch, denied = Client.watch, [RECORD_SETS]

    def deny(client: Client, ref: ResourceRef, **options: Any) -> Any:
        if ref in denied:
            raise Forbidden("denied", code=403)
        return watch(client, ref, **options)

    monkeypatch.setattr(Client, "watch", deny)
    monkeypatch.setattr("lib.kube.informer.PERSISTENT_AFTER_S", 0.01)
    monkeypatch.setattr("controllers.manager.READ_ERROR_POLL_S", 0.02)
    monkeypatch.setattr("controllers.core.zoneunit.controller.PROVISIONAL_STATUS_DELAY_S", 0.02)
    async with Harness(tmp_path) as env:
        await env.pen()
        await env.zone()
        await env.wait_for_reason(ZONES, "zone", "ReconcileError")
        assert "recordsets.dns.appthrust.io (HTTP 403)" in str((await env.get(ZONES, "zone"))["status"])
        denied.clear()
        await env.wait_for_reason(ZONES, "zone", "Programmed")
