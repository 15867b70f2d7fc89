"""The work that the manager repeats for each record of a bulk write and for one edit, counted in the simulator."""

import asyncio
from collections import Counter
from collections.abc import Callable, Iterator

import pytest

from controllers.api.condition import ORDINARY_CHANGE_S
from controllers.api.group import RECORD_SETS
from controllers.apps.endpoint.status.report import build_status
from controllers.apps.include.plan import plan_include
from controllers.apps.source.ingress import INGRESSES
from controllers.apps.source.writer import EndpointWriter
from controllers.audit.records import read_record_set
from controllers.core.zoneunit.projection import _build_status, project_record_set
from controllers.runtime.recorder import EVENTS
from tests.cost import CallCounter
from tests.product.claim import ZONE, claim
from tests.product.harness import Harness, condition
from tests.product.product import Up
from tests.product.run import Products
from tests.support.objects import zone, zone_class
from tools.control_plane import binary_dir

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(binary_dir() is not None, reason="counts the calls of the embedded manager"),
]

TARGET_ANNOTATION = "external-dns.alpha.kubernetes.io/target"
RECORDS = 120
SETTLED_S = 3


@pytest.fixture
def product(products: Products) -> Iterator[Up]:
    """An installation without the zones of other tests, whose work would be counted too."""
    with products.run("--ingress-source-enabled") as product:
        yield product


def count_calls(counter: CallCounter, function: Callable[..., object]) -> int:
    return sum(entry.callcount for entry in counter.getstats() if entry.code is function.__code__)


def count_validations(counter: CallCounter) -> int:
    return sum(entry.callcount for entry in counter.getstats() if "validate_python" in str(entry.code))


async def test_bulk_load_and_edit_judge_equal_inputs_once(harness: Harness) -> None:
    await harness.set_up()
    claims = [claim(f"host-{number}", "A", f"192.0.2.{number}") for number in range(RECORDS)]
    with CallCounter() as load:
        await asyncio.gather(*(harness.apply(each.manifest()) for each in claims))
        await harness.until_all_programmed(RECORD_SETS, (each.name for each in claims))
        await asyncio.sleep(SETTLED_S)
    with CallCounter() as edit:
        await harness.publish(claim("host-7", "A", "198.51.100.7"))
        await asyncio.sleep(SETTLED_S)

    assert count_calls(load, project_record_set) <= 1.2 * RECORDS
    assert count_calls(load, _build_status) <= 5
    assert count_validations(load) <= 11 * RECORDS  # This includes the name server.
    # One status says that the edit is in progress, and is never written. The other is final.
    assert count_calls(edit, project_record_set) == 2
    assert count_calls(edit, read_record_set) == 1  # The audit ignores a status that leaves the RecordSet accepted.
    assert count_validations(edit) <= 95


async def test_ingress_is_planned_only_when_something_has_changed(harness: Harness) -> None:
    await harness.set_up()
    hosts = [f"app-{number}" for number in range(20)]
    with CallCounter() as counter:
        for host in hosts:
            metadata = {"namespace": harness.namespace, "name": host, "annotations": {TARGET_ANNOTATION: "192.0.2.8"}}
            spec = {"rules": [{"host": f"{host}.{harness.domain}"}]}
            await harness.client.create(
                INGRESSES, {"apiVersion": INGRESSES.api_version, "kind": "Ingress", "metadata": metadata, "spec": spec}
            )
        await asyncio.sleep(4 * SETTLED_S)

    assert all(harness.answer(host, "A") for host in hosts)
    # Each count is once for the new hostname, and once when it is live.
    assert count_calls(counter, EndpointWriter.draft) == 2 * len(hosts)
    assert count_calls(counter, build_status) == 2 * len(hosts)


async def test_new_view_without_a_name_server_needs_few_plans_and_events(harness: Harness) -> None:
    claims = [claim(f"host-{number}", "A", "192.0.2.1") for number in range(3 * RECORDS)]
    await harness.set_up(*claims)
    await harness.until_all_programmed(RECORD_SETS, (each.name for each in claims))
    parameters = {"serverGroup": "inside", "nameServers": [{"name": "ns.inside.test"}]}
    await harness.apply(zone_class("inside", spec={"parameters": parameters}))
    with CallCounter() as counter:
        await harness.apply(zone(harness.domain, "inside", "inside", spec={"include": {"name": ZONE}}))
        await asyncio.sleep(2 * ORDINARY_CHANGE_S)

    record_sets = (await harness.client.list(RECORD_SETS, namespace=harness.namespace)).items
    copies = [each for each in record_sets if each["spec"]["zoneRef"]["name"] == "inside"]
    assert [condition(each, "Programmed")["reason"] for each in copies] == ["ProviderUnavailable"] * len(claims)
    assert count_calls(counter, plan_include) <= 8
    events = (await harness.client.list(EVENTS, namespace=harness.namespace)).items
    warned = Counter(each["involvedObject"]["kind"] for each in events if each["reason"] == "ProviderUnavailable")
    assert warned["Zone"] == 1
    assert 1 <= warned["RecordSet"] <= 20
