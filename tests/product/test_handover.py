"""Names keep resolving while they change owner or type."""

import asyncio
from random import Random

import pytest

from controllers.api.group import RECORD_SETS, SERVICES
from controllers.apps.source.annotations import HOSTNAMES_ANNOTATION
from tests.effort import effort
from tests.product.claim import claim
from tests.product.harness import TIMEOUT_S, Harness

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

NAMES = 8
HANDOVERS = effort(16, full=200)


async def resolve(harness: Harness, owner: str) -> set[str]:
    reply = await asyncio.to_thread(harness.query, owner, "A")
    return {rdata.to_text().rstrip(".") for rrset in reply.answer for rdata in rrset}


async def replace_record_set(harness: Harness, owner: str, number: int, value: str) -> None:
    await harness.apply(claim(owner, "A" if value[0].isdigit() else "CNAME", value).manifest(name=f"{owner}-{number}"))
    await harness.delete_if_exists(RECORD_SETS, f"{owner}-{number - 1}")


async def update_service(harness: Harness, owner: str, number: int, value: str) -> None:
    if number == 0:
        annotations = {HOSTNAMES_ANNOTATION: f"{owner}.{harness.domain}"}
        metadata = {"namespace": harness.namespace, "name": owner, "annotations": annotations}
        spec = {"type": "LoadBalancer", "ports": [{"port": 80}]}
        await harness.client.create(
            SERVICES, {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}
        )
    ingress = [{"ip": value}, {"ip": "2001:db8::1"}] if value[0].isdigit() else [{"hostname": value}]
    patch = {"status": {"loadBalancer": {"ingress": ingress}}}
    await harness.client.patch_merge(SERVICES, patch, namespace=harness.namespace, name=owner, subresource="status")


async def test_random_handovers_produce_no_negative_answer(harness: Harness) -> None:
    await harness.set_up()

    async def exercise(index: int) -> None:
        owner, random = f"name{index}", Random(index)
        change = update_service if index % 2 else replace_record_set
        for number in range(HANDOVERS // NAMES + 1):
            values = [f"192.0.2.{number + 1}", f"lb{number}.example.net"]
            # A Service replaces its RecordSets only when the type changes.
            value = values[number % 2] if change is update_service else random.choice(values)
            write = tasks.create_task(change(harness, owner, number, value))
            async with asyncio.timeout(TIMEOUT_S):
                while (answer := await resolve(harness, owner)) != {value}:
                    assert answer or number == 0, f"{owner} had no answer during change {number}"
                    await asyncio.sleep(0.01)
            await write

    async with asyncio.TaskGroup() as tasks:
        for index in range(NAMES):
            tasks.create_task(exercise(index))


async def test_addresses_stay_until_their_cname_is_admitted_and_resolves(harness: Harness) -> None:
    ipv4, ipv6 = claim("www", "A", "192.0.2.1"), claim("www", "AAAA", "2001:db8::1")
    cname = claim("www", "CNAME", f"target.{harness.domain}")
    await harness.set_up(ipv4, ipv6)
    await harness.apply(cname.manifest())
    for each in (ipv4, ipv6):
        await harness.delete(RECORD_SETS, each.name)
        await harness.until_exists(RECORD_SETS, each.name, lambda obj: f"{cname.name} blocks" in str(obj["status"]))
        harness.assert_answered([ipv4, ipv6])
    await harness.until_exists(RECORD_SETS, cname.name, lambda obj: "must resolve" in str(obj["status"]))
    await harness.publish(claim("target", "A", "192.0.2.2"))
    await harness.until_programmed(RECORD_SETS, cname.name)
    await harness.until_deleted(RECORD_SETS, ipv4.name)
    assert "192.0.2.2" in await resolve(harness, "www")
