"""The tenant rules for records that do not come from a tenant's own RecordSet: included and transferred ones."""

import asyncio
from pathlib import Path
from typing import Final

import pytest

from controllers.api.derived import TENANT_LABEL
from controllers.api.group import CORE_FINALIZER, RECORD_SETS, ZONE_UNITS, ZONES
from tests.dns_api.cli.command import Cli
from tests.product.claim import ZONE, Claim, claim, zone_class
from tests.product.existing_zones import zone_text
from tests.product.harness import Harness
from tests.product.product import Up
from tests.product.tenancy.conftest import label, tenant_record_set, zone_with_grant
from tests.server.transfer.daemon import KEY_LINE, Role, run_daemon
from tests.server.transfer.zone import serial, wait_for_serial
from tests.support.name_servers import HOST
from tests.support.objects import zone
from tools.polling import TIMEOUT_S

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

VIEW: Final = "view"
SSO, DATABASE = claim("sso", "A", "192.0.2.1"), claim("db.prod", "A", "192.0.2.2")
GRANTEE: Final = {"matchLabels": {"tenant": "a"}}
QUIET_S: Final = 2.0
"""Longer than a NOTIFY and a transfer take."""


async def set_up_view(owner: Harness) -> None:
    """Create a Zone with grants in another server group, and include it in a Zone that the test's servers answer for."""
    served = zone_class(VIEW, nameServers=[{"name": f"ns.{owner.domain}", "addresses": ["192.0.2.53"]}])
    view = zone(owner.domain, VIEW, VIEW)
    view["spec"]["include"] = {"name": ZONE}
    source = zone_with_grant(owner.domain, GRANTEE, [("[a-z]+", "A"), ("[a-z]+", "NS")])
    for each in (zone_class(serverGroup="source"), served, source, view, SSO.manifest(), DATABASE.manifest(zone=VIEW)):
        await owner.apply(each)
    await owner.until_programmed(RECORD_SETS, DATABASE.name)
    await owner.until_programmed(RECORD_SETS, await find_copy(owner, SSO, owner))


async def find_copy(owner: Harness, original: Claim, tenant: Harness) -> str:
    """Wait for the copy of a tenant's record, and return its name."""
    selector = f"{TENANT_LABEL}={tenant.namespace}"
    async with asyncio.timeout(TIMEOUT_S):
        while True:
            for each in (
                await owner.client.list(RECORD_SETS, namespace=owner.namespace, label_selector=selector)
            ).items:
                if each["spec"]["name"] == original.owner:
                    return str(each["metadata"]["name"])
            await asyncio.sleep(0.1)


async def test_forged_finalizer_does_not_hide_an_included_record(harness: Harness, tenant: Harness) -> None:
    await set_up_view(harness)
    forged = tenant_record_set(harness, claim("sso", "A", "203.0.113.66"))
    forged["spec"]["zoneRef"]["name"] = VIEW
    forged["metadata"]["finalizers"] = [CORE_FINALIZER]
    await tenant.apply(forged)
    await tenant.until_condition(RECORD_SETS, SSO.name, "Accepted", "False", "NotAllowedByZone")

    # The copy of a later record shows that the include controller has seen the forgery.
    later = claim("later", "A", "192.0.2.3")
    await harness.apply(later.manifest())
    await harness.until_programmed(RECORD_SETS, await find_copy(harness, later, harness))
    harness.assert_answered([SSO, later])


async def test_included_record_keeps_its_tenant(product: Up, harness: Harness, tenant: Harness) -> None:
    await label(tenant, tenant="a")
    await set_up_view(harness)
    for hostile in (claim("ns", "A", "203.0.113.66"), claim("prod", "NS", "ns.attacker.test")):
        await tenant.apply(tenant_record_set(harness, hostile))
        copy = await find_copy(harness, hostile, tenant)
        refusal = await harness.until_condition(RECORD_SETS, copy, "Accepted", "False", "RecordSetConflict")
        assert f"belong to namespace {tenant.namespace}" in refusal["message"]
    harness.assert_answered([DATABASE])
    assert harness.query("ns", "A").answer[0][0].to_text() == "192.0.2.53"

    login = claim("login", "A", "192.0.2.66")
    await tenant.apply(tenant_record_set(harness, login))
    copy = await find_copy(harness, login, tenant)
    await harness.until_programmed(RECORD_SETS, copy)
    cli = Cli({"KUBECONFIG": str(product.kubeconfig)}, harness.namespace)
    evict = ("zone", "evict", VIEW, tenant.namespace, "--name=login", "--yes")
    assert "1 to delete" in await asyncio.to_thread(cli.ok, *evict)
    assert harness.rcode("login", "A") == "NXDOMAIN"


@pytest.mark.real_process
async def test_frozen_secondary_zone_keeps_its_content(
    product: Up, harness: Harness, tenant: Harness, tmp_path: Path
) -> None:
    domain, port = f"shop.{harness.domain}", product.dns.port
    await label(tenant, tenant="a")
    await harness.apply(zone_class())
    await harness.apply(zone_with_grant(harness.domain, GRANTEE, [("shop", "NS")]))
    await harness.until_programmed(ZONES, ZONE)
    role = Role(domain, secondary=port)
    async with run_daemon("bind", tmp_path / "bind", role, zone_text(domain, 1)) as bind:
        await wait_for_serial(bind.port, domain, 1)
        await asyncio.to_thread(create_secondary, product, tenant, domain, bind.port, tmp_path)
        (name,) = await tenant.names(ZONES)

        await label(tenant, tenant="revoked")
        await tenant.until_condition(ZONES, name, "Accepted", "False", "DeniedByPolicy")
        await tenant.until_exists(ZONE_UNITS, name, lambda unit: "paused" in str(unit.get("status")))
        bind.zone_file.write_text(zone_text(domain, 2))
        bind.reload()
        await wait_for_serial(bind.port, domain, 2)
        await asyncio.sleep(QUIET_S)
        assert await serial(port, domain) == 1

        await label(tenant, tenant="a")
        await wait_for_serial(port, domain, 2)


def create_secondary(product: Up, tenant: Harness, domain: str, primary_port: int, folder: Path) -> None:
    (folder / "key").write_text(KEY_LINE)
    source = (f"--primary={HOST}:{primary_port}", f"--tsig-keys={folder / 'key'}")
    cli = Cli({"KUBECONFIG": str(product.kubeconfig)}, tenant.namespace)
    cli.ok("zone", "create", domain, *source, "--name-server=ns.example.net")
    cli.ok("zone", "set", domain, f"--allow-transfer={HOST}", "--yes")
