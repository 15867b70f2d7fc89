"""Failover from a RecordSet to the name server's answers, across a restart."""

import asyncio
from collections.abc import Iterator

import pytest

from controllers.api.group import RECORD_SETS
from lib.kube.config import connect
from lib.kube.errors import KubeError
from tests.cluster.installation import DNSSEC
from tests.product.claim import claim
from tests.product.conftest import new_harness
from tests.product.dnssec.signed import signed_class, until_status, validate
from tests.product.harness import Harness, Object, condition, routed
from tests.product.product import Up
from tests.product.run import Products
from tools.ports import free_port

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

BLUE, GREEN, BACKUP = "127.0.0.11", "127.0.0.12", "127.0.0.13"
WWW = claim("www", "A", BLUE, GREEN)


@pytest.fixture
def checking(products: Products) -> Iterator[Up]:
    with products.run("--health-check-networks", "127.0.0.0/24", chart_values=[DNSSEC]) as product:
        yield product


def addresses(harness: Harness) -> set[str]:
    return {each.to_text() for each in harness.query("www", "A").answer[0]}


async def listen(address: str, port: int) -> asyncio.Server:
    return await asyncio.start_server(lambda _, writer: writer.close(), address, port)


async def test_failover_in_a_signed_zone_survives_a_restart(checking: Up) -> None:
    port = free_port()
    check = {"protocol": "TCP", "port": port, "intervalSeconds": 1, "failureThreshold": 1, "successThreshold": 10}
    async with await listen(GREEN, port) as green, await listen(BACKUP, port):
        async with connect(checking.kubeconfig) as client:
            harness = await new_harness(checking, client)
            await harness.set_up()
            await harness.apply(signed_class(harness))
            await harness.apply(routed(WWW.manifest(), healthCheck=check, backup=[BACKUP]))
            await harness.until_condition(RECORD_SETS, WWW.name, "Healthy", "False", "Degraded")
            await until_status(harness, lambda status: status.get("phase"))
            record_set = await harness.until_programmed(RECORD_SETS, WWW.name)
            assert addresses(harness) == {GREEN}
            assert condition(record_set, "Stalled") is None

            green.close()
            await harness.until_condition(RECORD_SETS, WWW.name, "Healthy", "False", "FailedOver")
            await harness.until_programmed(RECORD_SETS, WWW.name)
            assert addresses(harness) == {BACKUP}
            validate(harness)

            # However long the restart takes, it must not leave time for ten successes.
            await harness.apply(routed(WWW.manifest(), healthCheck=check | {"intervalSeconds": 60}, backup=[BACKUP]))
            await harness.until_programmed(RECORD_SETS, WWW.name)

        async with await listen(BLUE, port):
            await asyncio.to_thread(checking.kill)
            await asyncio.to_thread(checking.start)
            async with connect(checking.kubeconfig) as client:
                harness = Harness(client, checking.dns, harness.namespace, harness.domain)
                # Once another edit is served, the new leader has reconciled the zone. BLUE needs ten successes first.
                await harness.publish(claim("other", "A", BLUE))
                assert addresses(harness) == {BACKUP}

                await harness.apply(WWW.manifest())
                record_set = await harness.until_programmed(RECORD_SETS, WWW.name)
                assert (addresses(harness), condition(record_set, "Healthy")) == ({BLUE, GREEN}, None)


@pytest.mark.parametrize(
    ("manifest", "message"),
    [
        (routed(WWW.manifest(), backup=[BACKUP]), "requires healthCheck"),
        (routed(WWW.manifest(), healthCheck={"protocol": "TCP"}), "TCP requires a port"),
        (routed(WWW.manifest(), healthCheck={"protocol": "HTTP", "path": "/a\r\nX: y"}), "healthCheck.path"),
        (
            routed(claim("www", "TXT", "x").manifest(), healthCheck={"protocol": "HTTP"}),
            "requires type A, AAAA or CNAME",
        ),
    ],
)
async def test_admission_rejects_invalid_routing(harness: Harness, manifest: Object, message: str) -> None:
    with pytest.raises(KubeError, match=message):
        await harness.apply(manifest)
