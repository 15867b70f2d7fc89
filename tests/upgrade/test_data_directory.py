"""Start this version on a data directory that an earlier release wrote, or restore that release's backup."""

import json
import subprocess
from collections.abc import Sequence
from pathlib import Path

import pytest

from controllers.api.group import ZONE_UNITS, ZONES
from lib.kube.config import connect
from tests.product.product import ENTRY, Product
from tests.upgrade.fields import find_missing_kinds, find_unread_fields, list_provider_state
from tests.upgrade.outside import serve_outside
from tests.upgrade.previous import extract_previous_version, list_upgrade_revisions
from tests.upgrade.scenario import Scenario

pytestmark = [
    pytest.mark.slow,
    pytest.mark.real_process,
    pytest.mark.parametrize("revision", list_upgrade_revisions()),
]


def create_token(entry: Sequence[str], product: Product) -> Path:
    """Return the kubeconfig of a new token. Only `dns-api up` has tokens, so they are not part of the scenario."""
    command = [*entry, "token", "create", "alice", "--role=edit", "--namespace=platform"]
    kubeconfig = product.data_dir.with_name("alice.kubeconfig")
    kubeconfig.write_bytes(subprocess.check_output([*command, f"--kubeconfig={product.kubeconfig}"]))
    return kubeconfig


async def test_upgrade_keeps_zones_keys_sources_and_cloud_records(tmp_path: Path, revision: str) -> None:
    previous = extract_previous_version(tmp_path / "previous", revision)
    with serve_outside(tmp_path) as outside:
        product = Product(tmp_path, options=outside.options)
        product.entry = previous.entry
        try:
            product.start()
            async with connect(product.kubeconfig) as client:  # The credentials must survive too.
                scenario = Scenario(product, client, outside, tmp_path)
                await scenario.populate(previous)
                member = create_token(previous.entry, product)
                before, uids, serials = await scenario.read_state(), await scenario.read_uids(), scenario.serials()

                product.stop()
                product.entry = ENTRY
                product.start()

                assert await scenario.read_state() == before
                assert all(new >= old for new, old in zip(scenario.serials(), serials, strict=True))
                await scenario.check_unchanged(before)
                assert await scenario.read_uids() == uids
                async with connect(member) as alice:
                    assert (await alice.list(ZONES, namespace="platform")).items
                await scenario.check_everything_still_works()
                assert product.logged_errors() == ""
                await scenario.check_old_backup_restores()
            product.stop()
            product.entry = previous.entry
            with pytest.raises(AssertionError, match="which is newer than this version"):
                product.start()
        finally:
            product.stop()


async def test_backup_has_every_kind_and_restores_into_an_empty_installation(tmp_path: Path, revision: str) -> None:
    previous = extract_previous_version(tmp_path / "previous", revision)
    with serve_outside(tmp_path) as outside:
        product = Product(tmp_path, options=outside.options)
        product.entry = previous.entry
        try:
            product.start()
            async with connect(product.kubeconfig) as client:
                scenario = Scenario(product, client, outside, tmp_path)
                await scenario.populate(previous)
                before = await scenario.read_state()
            product.stop()

            sections = json.loads(scenario.backup.read_text())["objects"]
            stored = [obj for objects in sections.values() for obj in objects]
            assert find_missing_kinds(stored, previous.root / "crds") == set(), "add these kinds to the scenario"
            assert find_unread_fields(stored) == set()

            product.entry, product.data_dir = ENTRY, tmp_path / "empty"
            product.start()
            async with connect(product.kubeconfig) as client:
                scenario = Scenario(product, client, outside, tmp_path)
                await scenario.restore_into_empty_installation()
                await scenario.check_unchanged(before)
                await scenario.check_everything_still_works()
                rewritten = list_provider_state((await client.list(ZONE_UNITS)).items)
                assert list_provider_state(sections["ZoneUnit"]) - rewritten == set()
                assert product.logged_errors() == ""
        finally:
            product.stop()
