"""ZoneUnit manifests for the hosted provider, as restored from a backup."""

from collections.abc import Iterable

from tests.product.claim import ZONE, ZONE_CLASS
from tests.product.contract.reason_case import WWW
from tests.product.harness import Object
from tests.support.objects import CONTROLLER, PROVIDER, manifest


def zone_unit_manifest(namespace: str, *items: Object, domain: str, parts: Iterable[int] = ()) -> Object:
    """Return part 0 of the ZoneUnit for the namespace's Zone."""
    zone = {
        "ref": {"namespace": namespace, "name": ZONE},
        "observedGeneration": 1,
        "domainName": domain,
        "zoneClassRef": {"namespace": namespace, "name": ZONE_CLASS},
        "controllerName": CONTROLLER,
    }
    spec = {"provider": PROVIDER, "zone": zone, "part": 0, "parts": list(parts), "recordSets": list(items)}
    return manifest("ZoneUnit", ZONE, spec)


def item(namespace: str, name: str) -> Object:
    """Return a ZoneUnit item for the named RecordSet, with the data of WWW."""
    return {
        "recordSetNamespace": namespace,
        "recordSetName": name,
        "observedGeneration": 1,
        "name": WWW.owner,
        "type": WWW.type,
        "ttl": WWW.ttl,
        "a": {"addresses": list(WWW.values)},
    }
