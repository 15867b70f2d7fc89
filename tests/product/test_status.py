"""Status reports conflicts, hidden records and lagging name servers."""

import asyncio
from pathlib import Path

import pytest

from controllers.api.group import RECORD_SETS, ZONES
from dns_api.operations.diagnose.zone_servers import list_ready_servers
from lib.kube.config import connect
from server.registration import expire_registrations, reachable_address
from server.service import NAMESPACE
from tests.product.claim import ZONE, claim
from tests.product.conftest import new_harness
from tests.product.harness import Harness, is_programmed
from tests.product.product import Up
from tests.product.server_process import run_server
from tools.control_plane import binary_dir
from tools.polling import wait_until


async def test_record_set_is_not_healthy_until_programmed(harness: Harness) -> None:
    www = claim("www", "A", "192.0.2.1")
    await harness.set_up(www)
    second = await harness.apply(claim("www", "CNAME", "example.net").manifest())
    assert second["status"] == {"observedGeneration": 0}
    name = second["metadata"]["name"]
    await harness.until_condition(RECORD_SETS, name, "Stalled", "True", "RecordSetConflict")
    await harness.delete(RECORD_SETS, www.name)
    second = await harness.until_programmed(RECORD_SETS, name)
    assert [each["type"] for each in second["status"]["conditions"]] == ["Accepted", "Programmed"]


@pytest.mark.slow
@pytest.mark.cluster
async def test_records_below_a_delegation_are_reported_as_hidden(harness: Harness) -> None:
    cut = claim("sub", "NS", f"ns.sub.{harness.domain}")
    hidden = [claim("deep.sub", "NS", "ns.example.org"), claim("h.sub", "A", "192.0.2.1")]
    visible = [claim("ns.sub", "A", "192.0.2.2"), claim("xsub", "A", "192.0.2.3"), cut]
    await harness.set_up(*hidden, *visible)
    for each in hidden:
        await harness.until_exists(RECORD_SETS, each.name, lambda obj: "delegates sub," in str(obj["status"]))
    for each in visible:
        assert "delegates" not in str(await harness.find(RECORD_SETS, each.name))
    await harness.delete(RECORD_SETS, cut.name)
    for each in hidden:
        await harness.until_exists(RECORD_SETS, each.name, lambda obj: "delegates" not in str(obj["status"]))


@pytest.mark.slow
@pytest.mark.real_process
async def test_programmed_waits_for_an_attached_server_until_it_expires(own_product: Up, tmp_path: Path) -> None:
    options = ["--kubeconfig", str(own_product.kubeconfig), "--name", "second"]
    if binary_dir() is not None:
        options += ["--advertise", "127.0.0.1"]
    async with connect(own_product.kubeconfig) as client:
        harness = await new_harness(own_product, client)

        async def has_two_servers() -> bool:
            return len(await list_ready_servers(client, NAMESPACE)) >= 2

        with run_server(tmp_path, *options):
            await wait_until(has_two_servers)
            await harness.set_up()
        www = claim("www", "A", "192.0.2.1")
        await harness.apply(www.manifest())
        await harness.until_exists(ZONES, ZONE, lambda obj: "name server second." in str(obj["status"]))
        assert not is_programmed(await harness.until_exists(RECORD_SETS, www.name, bool))
        async with asyncio.TaskGroup() as tasks:
            expiry = tasks.create_task(expire_registrations(client, 0.05))
            await harness.until_programmed(RECORD_SETS, www.name)
            expiry.cancel()


def test_wildcard_listener_registers_the_address_that_reaches_the_api() -> None:
    assert reachable_address("0.0.0.0", "https://127.0.0.1:6443") == "127.0.0.1"
    assert reachable_address("192.0.2.1", "https://127.0.0.1:6443") == "192.0.2.1"
