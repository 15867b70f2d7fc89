"""Builders of ZoneUnits, ZoneClasses and server reports for unit tests."""

from itertools import count, islice
from typing import Any

from controllers.api.zone_class import ZoneClass, parse_zone_class
from controllers.api.zone_unit import ZoneUnit, ZoneUnitStatus, parse_zone_unit, part_name
from controllers.providers.hosted.parameters import Parameters, ZoneHeader, build_header
from controllers.providers.hosted.zoneunit.snapshot import DesiredRecordSet, DesiredRecordSets, build_desired
from controllers.providers.hosted.zoneunit.view import ManifestObject, parse_hosted_object
from controllers.providers.shared.view import ItemCache
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn
from lib.zonemodel.snapshot import page_index
from tests.controllers.providers.hosted.harness import PARAMETERS, TEAM, item
from tests.support.objects import CONTROLLER, PROVIDER

DOMAIN = Fqdn("example.test")
NOW = "2026-11-30T12:00:00Z"


def unit(
    *items: dict[str, Any], name: str = "zone", part: int = 0, controller: str | None = CONTROLLER, **more: Any
) -> ZoneUnit:
    """Build a ZoneUnit part. Extra arguments other than `spec` and `status` become metadata."""
    spec = {
        "provider": PROVIDER,
        "zone": {
            "ref": {"namespace": TEAM, "name": name},
            "observedGeneration": 1,
            "domainName": DOMAIN,
            "zoneClassRef": {"namespace": TEAM, "name": "hosted"},
            "controllerName": controller,
        },
        "part": part,
        "recordSets": list(items),
        **more.pop("spec", {}),
    }
    status = more.pop("status", {})
    metadata = {
        "namespace": TEAM,
        "name": part_name(name, part),
        "uid": f"uid-{name}-{part}",
        "generation": 1,
        "resourceVersion": "1",
        "creationTimestamp": "2026-11-01T00:00:00Z",
        **more,
    }
    return parse_zone_unit({"metadata": metadata, "spec": spec, "status": status})


def build_items(*items: dict[str, Any]) -> DesiredRecordSets:
    return ItemCache(build_desired).get_items([unit(*items)])[0]


def single_item(item: dict[str, Any]) -> DesiredRecordSet:
    return build_items(item)[0]


def text_item(name: str, *values: str, **more: Any) -> dict[str, Any]:
    """Build a ZoneUnit item of type TXT."""
    found = item(name, type="TXT", txt={"values": list(values)}, **more)
    del found["a"]
    return found


def colliding_texts(number: int, character: str = "x") -> list[dict[str, Any]]:
    """Build TXT items of 60 KB whose names share a page for every page count up to 512."""
    names = (name for each in count() if page_index(name := f"t{each}", 512) == 0)
    values = [f"{each:02}{character * 3998}" for each in range(15)]
    return [text_item(name, *values) for name in islice(names, number)]


def zone_class(**spec: Any) -> ZoneClass:
    """Build a valid ZoneClass with optional spec overrides."""
    body = {
        "provider": PROVIDER,
        "controllerName": CONTROLLER,
        "parameters": PARAMETERS,
        **spec,
    }
    metadata = {"namespace": TEAM, "name": "hosted", "uid": "uid-class", "generation": 1}
    return parse_zone_class({"metadata": metadata, "spec": body})


def header() -> ZoneHeader:
    return build_header(Parameters.model_validate(PARAMETERS), DOMAIN)


def report(name: str, digest: str, *, generation: int = 1, state: str = "Serving", message: str = "") -> dict[str, Any]:
    """Build an entry of a HostedZone's `status.servers`."""
    return {
        "name": name,
        "observedGeneration": generation,
        "serial": 1,
        "digest": digest,
        "state": state,
        "message": message,
        "lastTransitionTime": NOW,
    }


def manifest(
    *reports: dict[str, Any], digest: str = "sha256:" + "0" * 64, generation: int = 1, **spec: Any
) -> ManifestObject:
    found = parse_hosted_object(
        {
            "metadata": {"namespace": TEAM, "name": "zone", "uid": "uid-manifest", "generation": generation},
            "spec": {"domainName": DOMAIN, "serial": 1, "digest": digest, **spec},
            "status": {"servers": list(reports)},
        }
    )
    assert isinstance(found, ManifestObject)
    return found


def empty_status() -> ZoneUnitStatus:
    return ZoneUnitStatus()


KEY = ObjectKey(TEAM, "zone")
