"""The provider contract, checked against a provider in another process. The default is examples/provider.

The installation is `dns-api up`, or kube-apiserver under `python -m tests.cluster`.
"""

import ast
import inspect
import sys
from collections.abc import Callable, Iterator
from copy import deepcopy
from pathlib import Path

import pytest
import yaml

from controllers.api.group import CORE_FINALIZERS
from tests.cluster.product import ClusterProduct
from tests.conformance import contract
from tests.conformance.contract import NEW, OLD
from tests.conformance.drivers import Object, rrset
from tests.conformance.harness import key_of
from tests.conformance.provider_process import (
    COMMAND,
    EXAMPLE,
    ProcessHarness,
    ProcessScenario,
    attach_provider,
    has_condition,
)
from tests.dns_api.standalone.kubectl.command import Command
from tests.effort import effort
from tests.product.run import run_product
from tools.chart import BIN

pytestmark = pytest.mark.slow
only_the_example = pytest.mark.skipif(COMMAND is not None, reason="tests the example, not the contract")

SHARED_CHECKS = (
    contract.test_every_advertised_type_is_created_updated_and_deleted,
    contract.test_unusual_names_and_null_mx_converge,
    contract.test_ttl_change_is_applied,
    contract.test_conditions_and_finalizers,
    contract.test_class_of_another_controller_is_ignored,
    contract.test_conflicting_record_set_takes_over_after_the_first_is_deleted,
    contract.test_restart_writes_nothing_and_applies_missed_changes,
)
MAX_OBJECT_BYTES = 1536 * 1024


@pytest.fixture(scope="module")
def harness(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ProcessHarness]:
    folder = tmp_path_factory.mktemp("provider")
    with run_product(folder) as product:
        is_cluster = isinstance(product, ClusterProduct)
        kubeconfig = write_cluster_kubeconfig(product.kubeconfig, folder) if is_cluster else None
        with attach_provider(product.kubeconfig, folder, kubeconfig) as harness:
            harness.wait_for_provider()
            yield harness
    assert product.logged_errors() == ""


def write_cluster_kubeconfig(admin_kubeconfig: Path, folder: Path) -> Path:
    """Return the provider's kubeconfig. The example gets only the permissions of its own RBAC rules."""
    config = yaml.safe_load(admin_kubeconfig.read_text())
    # The test CA omits key identifiers, which Python's strict validation requires. The server is on loopback.
    cluster = config["clusters"][0]
    cluster["cluster"] = {"server": cluster["cluster"]["server"], "insecure-skip-tls-verify": True}
    if COMMAND is None:
        kubectl = Command(BIN / "kubectl", admin_kubeconfig.parent)
        kubectl.ok("apply", "-f", str(EXAMPLE / "rbac.yaml"))
        token = kubectl.ok("create", "token", "zonefile-provider", "-n", "default").strip()
        config["users"][0]["user"] = {"token": token}
    path = folder / "provider-kubeconfig"
    path.write_text(yaml.safe_dump(config))
    return path


@pytest.fixture
def case(harness: ProcessHarness) -> Iterator[ProcessScenario]:
    case = ProcessScenario(harness)
    yield case
    case.clean_up()
    assert not case.units()


def supports_parts(case: ProcessScenario) -> bool:
    versions = case.driver.provider["spec"]["versions"]
    return any(each["storage"] and each.get("zoneUnit", {}).get("parts") for each in versions)


@only_the_example
def test_example_imports_only_the_kubernetes_client() -> None:
    nodes = list(ast.walk(ast.parse((EXAMPLE / "provider.py").read_text(encoding="utf-8"))))
    modules = {node.module or "" for node in nodes if isinstance(node, ast.ImportFrom)}
    modules |= {alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names}
    assert {each.partition(".")[0] for each in modules} - sys.stdlib_module_names == {"kubernetes"}


@pytest.mark.parametrize("check", SHARED_CHECKS, ids=lambda check: check.__name__.removeprefix("test_"))
def test_shared_check(harness: ProcessHarness, case: ProcessScenario, check: Callable[..., None]) -> None:
    fixtures = {"harness": harness, "case": case}
    check(*(fixtures[name] for name in inspect.signature(check).parameters))


@pytest.mark.skipif(COMMAND is not None, reason="the suite cannot edit the backend; test drift repair yourself")
def test_drift_is_corrected(harness: ProcessHarness, case: ProcessScenario) -> None:
    contract.test_drift_is_corrected(harness, case)


def test_class_with_another_provider_is_rejected(harness: ProcessHarness, case: ProcessScenario) -> None:
    other = {**case.driver.provider, "metadata": {"name": "other.example"}}
    zone_class = case.use_class()
    zone_class["spec"]["provider"]["name"] = "other.example"
    harness.apply(other, zone_class)
    case.expect(zone_class, "False/InvalidProvider", condition="Accepted")


def test_zone_unit_of_another_controller_is_left_alone(harness: ProcessHarness, case: ProcessScenario) -> None:
    zone_class = case.use_class()
    zone_class["spec"]["controllerName"] = "other.example/controller"
    harness.apply(zone_class, case.zone)
    accepted = {"type": "Accepted", "status": "True", "reason": "Accepted", "message": "", "observedGeneration": 1}
    accepted["lastTransitionTime"] = "2026-01-01T00:00:00Z"
    harness.patch_status(zone_class, {"observedGeneration": 1, "conditions": [accepted]})
    for _ in harness.poll(lambda: case.get(case.zone).get("status")):
        if case.units():
            break
    harness.wait_for_provider()

    (unit,) = case.units()
    assert "zone" not in unit.get("status", {})
    assert not provider_finalizers(unit)
    assert not case.driver.has_zone(case.domain)


def test_zone_unit_has_a_finalizer_and_no_stale_results(harness: ProcessHarness, case: ProcessScenario) -> None:
    www = case.a("www", OLD)
    case.publish(case.zone, www)
    assert provider_finalizers(case.units()[0]), "without a finalizer, the provider can miss the zone's deletion"
    case.remove(www)
    for _ in harness.poll(lambda: "the result of a removed item is still in the ZoneUnit's status"):
        if not any(each["status"].get("recordSets") for each in case.units()):
            break


def provider_finalizers(unit: Object) -> set[str]:
    return set(unit["metadata"].get("finalizers", ())) - CORE_FINALIZERS


@pytest.mark.parametrize("count", [10, 300])
def test_backend_follows_every_step(case: ProcessScenario, count: int) -> None:
    records = [case.a(f"host{number:03}", OLD) for number in range(count)]
    case.publish(case.zone, *records)
    assert len(case.driver.content(case.domain)) == count
    assert supports_parts(case) or len(case.units()) == 1

    case.publish(case.a("host000", NEW))
    case.remove(records.pop(1))
    # In a zone with parts, this empties the last one.
    last = records[-min(count // 2, 24) :]
    case.remove(*last)
    assert len(case.driver.content(case.domain)) == len(records) - len(last)
    assert case.lookup("host000") == rrset("A", NEW)


def test_record_sets_that_do_not_fit_fail_alone(harness: ProcessHarness, case: ProcessScenario) -> None:
    # Few large RecordSets fill a zone at a fraction of the cost of many small ones, which also need room for their results.
    count = effort(48, full=1200)
    size_bytes = max(MAX_OBJECT_BYTES // count - 1000, 10)
    values = [f"{start}".ljust(min(4000, size_bytes - start), "x") for start in range(0, size_bytes, 4000)]
    records = [case.record_set(f"text{number:04}", "TXT", {"values": values}) for number in range(count)]
    case.publish(case.zone, case.a("www", OLD))
    harness.apply(*records)
    rejected = wait_for_verdicts(case)
    assert bool(rejected) is not supports_parts(case)
    assert len(case.driver.content(case.domain)) == count + 1 - len(rejected)
    for each in rejected:
        case.expect(each, "False/DeniedByPolicy", condition="Accepted")
        assert "The zone is full" in str(each["status"])

    case.publish(case.zone, case.a("www", OLD, NEW))
    case.remove(*records[:2])
    for _ in harness.poll(lambda: "the free room is not reused"):
        if len(wait_for_verdicts(case)) <= max(len(rejected) - 2, 0):
            break


def wait_for_verdicts(case: ProcessScenario) -> list[Object]:
    """Wait until every RecordSet is Programmed or rejected, and return the rejected ones."""
    waiting: list[Object] = []
    for _ in case.harness.poll(lambda: [(key_of(each), each["status"]) for each in waiting[:3]]):
        case.harness.wait_until_idle()
        others = [each for each in case.record_sets() if not has_condition(each, "Programmed", "True")]
        waiting[:] = [each for each in others if not has_condition(each, "Accepted", "False")]
        if not waiting:
            break
    case.assert_backend_is_programmed()
    return others


def test_record_set_stays_until_its_deletion_is_confirmed(harness: ProcessHarness, case: ProcessScenario) -> None:
    www = case.a("www", OLD)
    case.publish(case.zone, www)
    with case.driver.outage():
        harness.delete(www)
        harness.wait_until_idle()
        (unit,) = case.units()
        harness.patch_status(unit, {"observedGeneration": unit["metadata"]["generation"], "recordSets": []})
        harness.wait_until_idle()
        assert harness.get(www) is not None, "a missing result must not count as a deletion"
        harness.patch_status(unit, {"recordSets": unit["status"]["recordSets"]})
    case.remove(www)


def test_records_stay_unchanged_while_their_grant_is_revoked(harness: ProcessHarness, case: ProcessScenario) -> None:
    selector = {"matchLabels": {"kubernetes.io/metadata.name": "platform"}}
    grant = {"namespaces": {"selector": selector}, "records": [{"name": {"pattern": "www"}, "types": ["A"]}]}
    www = case.a("www", OLD)
    www["metadata"]["namespace"] = "platform"
    case.publish({**case.zone, "spec": {**case.zone["spec"], "allowedRecordSets": [grant]}}, www)
    # The item must differ from the backend, or a provider that ignores `allowed` would pass.
    with case.driver.outage():
        www["spec"]["a"] = {"addresses": [NEW]}
        harness.apply(www)
        for _ in harness.poll(case.units):
            if case.units()[0]["spec"]["recordSets"][0]["a"] == www["spec"]["a"]:
                break
        harness.apply(case.zone)
        case.expect(www, "False/NotAllowedByZone", condition="Accepted")
        harness.wait_until_idle()
    case.publish(case.a("other", NEW))
    assert case.lookup("www") == rrset("A", OLD)
    case.remove(www)


@only_the_example
def test_parts_are_merged_when_the_declaration_is_removed(harness: ProcessHarness, case: ProcessScenario) -> None:
    declared = deepcopy(case.driver.provider)
    declared["spec"]["versions"][0]["zoneUnit"] = {"parts": True}
    records = [case.a(f"host{number}", OLD) for number in range(50)]
    harness.apply(declared)
    try:
        harness.apply(case.zone, *records)
        for _ in harness.poll(lambda: "the zone is not split"):
            if sum(len(each.get("status", {}).get("recordSets", ())) for each in case.units()) == len(records):
                break
        assert len(case.units()) == 3
    finally:
        harness.apply(case.driver.provider)
    case.wait_until_merged(*records)
    case.remove(*records[-2:])
