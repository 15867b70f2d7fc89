"""Cases for objects that bypassed admission, as happens when a backup is restored before the webhook is installed."""

from typing import Any

from controllers.api.group import HOSTED_ZONES, NAMESPACES, PROVIDERS, ZONE_UNITS
from lib.kube.client import Client
from tests.product.claim import ZONE, ZONE_CLASS, zone_class
from tests.product.contract.fake_provider import version
from tests.product.contract.reason_case import WWW, reason_case
from tests.product.contract.zone_units import item, zone_unit_manifest
from tests.product.harness import REFS, Harness
from tests.support.objects import CONTROLLER, PROVIDER, manifest, new_namespace, zone

NAMESPACE, PAGE_LOST = "around-admission", "page-lost"
MORE_REFS = {**REFS, "ZoneUnit": ZONE_UNITS, "HostedZone": HOSTED_ZONES}
TWO_STORAGES = {"name": "two.contract.test", "version": "v1"}
NAMELESS = "of-no-class"


async def seed_objects(client: Client) -> None:
    """Create the objects before the manager first starts."""
    spec = {"display": {"name": "Two"}, "versions": [version(), version("v2")]}
    await client.create(PROVIDERS, manifest("Provider", TWO_STORAGES["name"], spec))
    for namespace, objects in ((NAMESPACE, _claims()), (PAGE_LOST, _zone_with_a_page_lost())):
        await client.create(NAMESPACES, new_namespace(namespace))
        for each in objects:
            each["metadata"]["namespace"] = namespace
            await client.create(MORE_REFS[each["kind"]], each)


def _claims() -> list[dict[str, Any]]:
    record_set = WWW.manifest()
    record_set["spec"]["provider"] = TWO_STORAGES
    undecided = zone("two.test")
    undecided["spec"]["provider"] = TWO_STORAGES
    nameless = zone("nameless.test", NAMELESS, zone_class="Not a name")
    spec = {"provider": PROVIDER, "controllerName": CONTROLLER, "parameters": {"what": 1}}
    return [undecided, nameless, record_set, manifest("ZoneClass", ZONE_CLASS, spec)]


def _zone_with_a_page_lost() -> list[dict[str, Any]]:
    """Return a snapshot with a missing page and a disallowed record whose served value cannot be recovered."""
    lost = {**item(PAGE_LOST, "lost"), "name": "lost", "allowed": False}
    unit = zone_unit_manifest(PAGE_LOST, item(PAGE_LOST, WWW.name), lost, domain="page-lost.test")
    digest = f"sha256:{'0' * 64}"
    spec = {
        "domainName": "page-lost.test",
        "serial": 1,
        "digest": digest,
        "pages": [{"name": f"{ZONE}.{'0' * 16}", "digest": digest}],
    }
    snapshot = {
        "apiVersion": HOSTED_ZONES.api_version,
        "kind": "HostedZone",
        "metadata": {"name": ZONE},
        "spec": spec,
    }
    return [unit, snapshot, zone_class(), zone("page-lost.test"), WWW.manifest()]


async def already_seeded(harness: Harness) -> None:
    """Do nothing, because `seed_objects` has already created the objects."""


ADMISSION_BYPASS_CASES = [
    reason_case(
        already_seeded,
        "ZoneClass Accepted=False InvalidParameters",
        "Zone Accepted=Unknown ProviderStorageVersionNotResolved",
        "RecordSet Accepted=Unknown ProviderStorageVersionNotResolved",
        namespace=NAMESPACE,
    ),
    reason_case(already_seeded, "Zone Accepted=False InvalidZoneClassRef", namespace=NAMESPACE, Zone=NAMELESS),
    reason_case(
        already_seeded,
        "Zone Programmed=False ReconcileError",
        "RecordSet Programmed=False ReconcileError",
        namespace=PAGE_LOST,
    ),
]
