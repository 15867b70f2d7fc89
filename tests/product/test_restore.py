"""After a backup, changes and a restore, our server and a Knot secondary serve exactly the backed-up data.

`make test-kube` runs these tests on etcd.
"""

import shutil
import time
from collections.abc import AsyncIterator
from dataclasses import dataclass, replace
from pathlib import Path

import dns.exception
import dns.query
import pytest

from controllers.api.group import HOSTED_ZONES, RECORD_SETS, SERVICES, ZONE_UNITS, ZONES
from controllers.apps.source.annotations import HOSTNAMES_ANNOTATION
from controllers.runtime.writes import Patch, send_patch
from dns_api.operations.history.reading import read_history
from dns_api.standalone.store.database import FILE_NAME, Database
from dns_api.standalone.store.errors import DataDirUnusableError
from lib.kube.config import connect
from lib.kube.errors import Conflict
from lib.kube.objects import ObjectKey
from tests.cluster.product import ClusterProduct
from tests.helm.lifecycle import load_balancer
from tests.product.claim import ZONE, claim, zone_class
from tests.product.commands import run_cli
from tests.product.conftest import new_harness
from tests.product.harness import Harness
from tests.product.product import Up
from tests.product.run import run_product
from tests.server.transfer.daemon import KEY_NAME, Knot, Role
from tests.support.name_servers import HOST
from tests.support.objects import zone
from tools.polling import poll_until
from tools.ports import free_port

pytestmark = [pytest.mark.real_process, pytest.mark.slow]

WWW, MAIL, LATER = claim("www", "A", "192.0.2.1"), claim("mail", "A", "192.0.2.2"), claim("later", "A", "192.0.2.3")
LOSER = claim("www", "A", "192.0.2.66").manifest(name="a-loser")
DATE_SERIAL = 2026010101


class UnsignedKnot(Knot):
    def configuration(self) -> str:
        return super().configuration().replace(f"    key: {KEY_NAME}\n", "")


@dataclass
class Scenario:
    product: Up
    harness: Harness
    knot: Knot

    def transfer(self, port: int | None = None) -> set[str]:
        """Return the zone's records without the SOA, or nothing if the transfer fails."""
        try:
            messages = list(dns.query.xfr(HOST, self.harness.domain, port=port or self.product.dns.port, lifetime=5))
        except dns.exception.DNSException, OSError, EOFError:
            return set()
        lines = (line for message in messages for rrset in message.answer for line in rrset.to_text().splitlines())
        return {line for line in lines if " SOA " not in line}

    def until_both_serve(self, records: set[str]) -> None:
        assert records
        poll_until(lambda: self.transfer() == records, "our server to serve the records", 40)
        poll_until(lambda: self.transfer(self.knot.port) == records, "Knot to serve the records", 20)

    async def change(self) -> None:
        """Add and update a record, and hand the contested name to the RecordSet that had lost it."""
        await self.harness.publish(LATER)
        await self.harness.publish(replace(MAIL, values=("192.0.2.99",)))
        await self.harness.delete(RECORD_SETS, WWW.name)
        await self.harness.until_deleted(RECORD_SETS, WWW.name)
        await self.harness.until_programmed(RECORD_SETS, "a-loser")
        self.until_both_serve(self.transfer())


@pytest.fixture
async def scenario(own_product: Up, tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Scenario]:
    async with connect(own_product.kubeconfig) as client:
        harness = await new_harness(own_product, client)
        knot = UnsignedKnot(
            tmp_path_factory.mktemp("knot"), Role(harness.domain, primary=own_product.dns.port), free_port()
        )
        await harness.apply(zone_class(transfer={"allow": [HOST], "notify": [f"{HOST}:{knot.port}"]}))
        await harness.apply(zone(harness.domain))
        await harness.publish(WWW)
        await client.patch_merge(
            HOSTED_ZONES, {"spec": {"serial": DATE_SERIAL}}, namespace=harness.namespace, name=ZONE
        )
        await harness.apply(LOSER)
        await harness.publish(MAIL)
        knot.start()
        try:
            yield Scenario(own_product, harness, knot)
        finally:
            knot.stop()


async def test_restore_command_reverts_changes(scenario: Scenario, tmp_path: Path) -> None:
    file, saved = tmp_path / "backup.json", scenario.transfer()
    file.touch(0o644)
    assert (await run_cli(scenario.product, "backup", file)).code == 0
    assert file.stat().st_mode & 0o777 == 0o600
    await scenario.change()
    await scenario.harness.apply(claim("mail", "CNAME", f"missing.{scenario.harness.domain}").manifest())
    await scenario.harness.delete(RECORD_SETS, MAIL.name)
    await scenario.harness.until_exists(RECORD_SETS, MAIL.name, lambda obj: "mail-cname blocks" in str(obj["status"]))
    refused = await run_cli(scenario.product, "restore", file)
    assert refused.code == 1
    assert f"{LATER.name} is not in the backup" in refused.stderr
    result = await run_cli(scenario.product, "restore", file, "--prune")
    assert result.code == 0, result.stderr
    scenario.until_both_serve(saved)
    await scenario.harness.until_all_programmed(RECORD_SETS, [WWW.name, MAIL.name])
    await scenario.harness.until_condition(RECORD_SETS, "a-loser", "Accepted", "False", "RecordSetConflict")
    await scenario.harness.until_deleted(RECORD_SETS, LATER.name)
    restored = await scenario.harness.client.get(RECORD_SETS, namespace=scenario.harness.namespace, name=WWW.name)
    owners = [each["operation"] for each in restored["metadata"]["managedFields"] if "f:spec" in each["fieldsV1"]]
    assert owners == ["Apply"], "a later server-side apply must not conflict with the restore"


async def test_restore_into_new_installation_keeps_owners_and_generated_records(
    scenario: Scenario, tmp_path: Path
) -> None:
    owner, file = scenario.harness, tmp_path / "backup.json"
    denied = await new_harness(scenario.product, owner.client)
    for manifest in (zone_class(), zone(owner.domain)):
        await denied.apply(manifest)
    await denied.until_condition(ZONES, ZONE, "Accepted", "False", "DeniedByPolicy")
    service = load_balancer("192.0.2.70")
    service["metadata"] |= {"namespace": owner.namespace, "annotations": {HOSTNAMES_ANNOTATION: f"app.{owner.domain}"}}
    created = await owner.client.create(SERVICES, service)
    await owner.client.update(SERVICES, created | {"status": service["status"]}, subresource="status")
    poll_until(lambda: owner.rcode("app", "A") == "NOERROR", "the generated record")
    saved, names, serial = scenario.transfer(), set(await owner.names(RECORD_SETS)), owner.serial()
    history = (await read_history(owner.client, ObjectKey(owner.namespace, ZONE))).revisions
    assert history[-1].changes[-1].source
    assert (await run_cli(scenario.product, "backup", file)).code == 0
    scenario.product.stop()

    (tmp_path / "new").mkdir()
    with run_product(tmp_path / "new") as product:
        assert "--sources" in (await run_cli(product, "restore", file)).stderr
        result = await run_cli(product, "restore", file, "--sources")
        assert result.code == 0, result.stderr
        async with connect(product.kubeconfig) as client:
            owner, denied = (replace(each, client=client, server=product.dns) for each in (owner, denied))
            await owner.until_all_programmed(RECORD_SETS, names - {"a-loser"})
            await owner.until_condition(RECORD_SETS, "a-loser", "Accepted", "False", "RecordSetConflict")
            await denied.until_condition(ZONES, ZONE, "Accepted", "False", "DeniedByPolicy")
            assert await denied.names(ZONE_UNITS) == []
            assert scenario.transfer(product.dns.port) == saved
            assert owner.serial() > serial
            assert (await read_history(client, ObjectKey(owner.namespace, ZONE))).revisions == history


@pytest.mark.parametrize("keep_cache", [True, False], ids=["cache kept", "cache lost"])
async def test_database_restore_reaches_the_secondary(scenario: Scenario, tmp_path: Path, keep_cache: bool) -> None:
    """On etcd, the manager and name server keep running if the cache is kept."""
    product, harness, saved = scenario.product, scenario.harness, scenario.transfer()
    is_cluster = isinstance(product, ClusterProduct)
    target = product.plane if isinstance(product, ClusterProduct) and keep_cache else product
    database, copy = product.data_dir / ("etcd" if is_cluster else FILE_NAME), tmp_path / "copy"
    stop = target.kill if is_cluster else target.stop
    stop()
    (shutil.copytree if is_cluster else shutil.copy)(database, copy)
    target.start()
    async with connect(product.kubeconfig) as client:
        scenario.harness = harness = replace(harness, client=client)
        if keep_cache:  # Only the name server can know about this jump.
            jump = {"spec": {"serial": DATE_SERIAL + 10**6}}
            await client.patch_merge(HOSTED_ZONES, jump, namespace=harness.namespace, name=ZONE)
        await scenario.change()
        spec = (await client.get(HOSTED_ZONES, namespace=harness.namespace, name=ZONE))["spec"]
    stop()
    database.rename(tmp_path / "discarded")
    copy.rename(database)
    if not keep_cache:
        shutil.rmtree(product.data_dir / "snapshots")
        poll_until(lambda: time.time() + spec["serialOffset"] >= spec["serial"], "one second per change to pass")
    target.start()
    scenario.until_both_serve(saved)
    assert harness.serial() > spec["serial"]
    async with connect(product.kubeconfig) as client:
        await replace(harness, client=client).publish(LATER)


async def test_status_computed_before_a_database_restore_is_a_conflict(harness: Harness) -> None:
    await harness.set_up()
    operations = [{"op": "add", "path": "/status/observedGeneration", "value": 99}]
    with pytest.raises(Conflict, match="observedGeneration"):
        await send_patch(harness.client, Patch(ZONE_UNITS, ObjectKey(harness.namespace, ZONE), operations, "status"))


async def test_applying_an_export_keeps_the_owner_of_a_contested_name(
    product: Up, harness: Harness, tmp_path: Path
) -> None:
    await harness.set_up(WWW)
    await harness.apply(LOSER)
    await harness.until_condition(RECORD_SETS, "a-loser", "Accepted", "False", "RecordSetConflict")
    file = tmp_path / "export.yaml"
    file.write_text((await run_cli(product, "get", "recordsets", "-n", harness.namespace, "-o", "yaml")).stdout)
    for name in ("a-loser", WWW.name):
        await harness.delete(RECORD_SETS, name)
        await harness.until_deleted(RECORD_SETS, name)
    result = await run_cli(product, "apply", "-f", file)
    assert result.code == 0, result.stderr
    await harness.until_programmed(RECORD_SETS, WWW.name)
    harness.assert_answered([WWW])


def test_missing_database_with_snapshots_is_refused(tmp_path: Path) -> None:
    (tmp_path / "snapshots").mkdir()
    (tmp_path / "snapshots/cached.zone").touch()
    with pytest.raises(DataDirUnusableError, match=r"is missing, but .*snapshots contains zones"):
        Database.open(tmp_path)
    assert not (tmp_path / FILE_NAME).exists()
