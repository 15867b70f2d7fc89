"""Start this version on a data directory that the previous version wrote."""

from __future__ import annotations

from pathlib import Path

import pytest

from kube.config import connect
from tests.product.product import ENTRY, Product
from tests.upgrade.previous import extract_previous_version
from tests.upgrade.scenario import Scenario, cloud_options, serve_clouds

pytestmark = [pytest.mark.slow, pytest.mark.real_process]


async def test_upgrade_keeps_zones_keys_sources_and_cloud_records(tmp_path: Path) -> None:
    previous = extract_previous_version(tmp_path / "previous")
    with serve_clouds() as clouds:
        product = Product(tmp_path, options=cloud_options(clouds))
        product.entry = previous.entry
        try:
            product.start()
            async with connect(product.kubeconfig) as client:  # The credentials must survive too.
                scenario = Scenario(product, client, clouds, tmp_path)
                await scenario.populate(previous.entry)
                before, serials = await scenario.read_state(), scenario.serials()

                product.stop()
                product.entry = ENTRY
                product.start()

                assert await scenario.read_state() == before
                assert all(new >= old for new, old in zip(scenario.serials(), serials, strict=True))
                await scenario.reconcile_every_zone()
                assert await scenario.read_state() == before
                await scenario.check_everything_still_works()
                assert product.logged_errors() == ""
                await scenario.check_old_backup_restores()
        finally:
            product.stop()
