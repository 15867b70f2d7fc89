"""Builders for Zones, RecordSets, ZoneUnits and composition inputs."""

from base64 import b64encode
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from controllers.api.group import API_VERSION, CORE_FINALIZER
from controllers.api.provider import Provider, parse_provider
from controllers.api.record_set import RecordSet, parse_record_set
from controllers.api.zone import Zone, parse_zone
from controllers.api.zone_class import ZoneClass, parse_zone_class
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit, ZoneUnitSpec, parse_zone_unit, part_name
from controllers.core.providercontract.contract import ContractCache
from controllers.core.providercontract.conversion import ConversionKey, ConversionOutcome
from controllers.core.state.inputs import Namespaces, ZoneInputs, resolve_versions
from controllers.core.state.parts import MergedZoneUnit
from controllers.core.zoneunit.composition import Composition
from lib.kube.objects import ObjectKey

WEBHOOK = {
    "clientConfig": {
        "service": {"namespace": "dns-system", "name": "convert"},
        "caBundle": b64encode(b"-----BEGIN CERTIFICATE-----").decode(),
    }
}
PROVIDER = {"name": "hosted.dns.appthrust.io", "version": "v1alpha1"}
TYPES = ["A", "AAAA", "TXT", "CNAME", "MX", "CAA", "NS"]
ZONE = ObjectKey("team", "example")
NOW = "2026-11-30T12:00:00Z"
CONTRACTS = ContractCache()
EARLIER = "2026-11-01T00:00:00Z"


def meta(namespace: str, name: str, **overrides: Any) -> dict[str, Any]:
    return {
        "namespace": namespace,
        "name": name,
        "uid": f"uid-{namespace}-{name}",
        "resourceVersion": "1",
        "generation": 1,
        "creationTimestamp": "2026-11-01T00:00:00Z",
        **overrides,
    }


def provider(**version: Any) -> Provider:
    """Build a Provider with a single version."""
    contract = {
        "name": "v1alpha1",
        "served": True,
        "storage": True,
        "recordSet": {"supportedTypes": TYPES, "extendedTypes": ["DNAME", "DS"]},
        **version,
    }
    contract["zoneUnit"] = {"parts": True, **version.get("zoneUnit", {})}
    spec = {"display": {"name": "Hosted"}, "versions": [contract]}
    return parse_provider({"metadata": {"name": PROVIDER["name"]}, "spec": spec})


def two_versions(
    served: Mapping[str, Any] | None = None, storage: Mapping[str, Any] | None = None, generation: int = 1
) -> Provider:
    """Build a Provider that serves v1alpha1 and stores v2."""
    record_set = {"supportedTypes": TYPES, "extendedTypes": ["DNAME", "DS"]}
    versions = [
        {"name": "v1alpha1", "served": True, "storage": False, "recordSet": record_set, **(served or {})},
        {"name": "v2", "served": True, "storage": True, "recordSet": record_set, **(storage or {})},
    ]
    versions[1]["zoneUnit"] = {"parts": True, **(storage or {}).get("zoneUnit", {})}
    metadata = {"name": PROVIDER["name"], "uid": "provider-uid", "generation": generation}
    return parse_provider({"metadata": metadata, "spec": {"display": {"name": "Hosted"}, "versions": versions}})


def schema(**properties: Mapping[str, Any]) -> dict[str, Any]:
    described = {name: {"description": f"The {name}.", **value} for name, value in properties.items()}
    return {"openAPIV3Schema": {"type": "object", "properties": described}}


def condition(kind: str, status: str, reason: str, message: str = "", generation: int = 1) -> dict[str, Any]:
    return {
        "type": kind,
        "status": status,
        "reason": reason,
        "message": message,
        "observedGeneration": generation,
        "lastTransitionTime": EARLIER,
    }


def zone_class(accepted: tuple[str, str] | None = ("True", "Accepted"), **spec: Any) -> ZoneClass:
    """Build ZoneClass team/hosted, which is accepted by default."""
    conditions = [] if accepted is None else [condition("Accepted", *accepted)]
    return parse_zone_class(
        {
            "metadata": meta("team", "hosted"),
            "spec": {"provider": PROVIDER, "controllerName": "hosted.dns.appthrust.io/controller", **spec},
            "status": {"conditions": conditions},
        }
    )


def zone(metadata: Mapping[str, Any] | None = None, **spec: Any) -> Zone:
    """Build Zone team/example for example.com."""
    return parse_zone(
        {
            "metadata": meta("team", "example", **(metadata or {})),
            "spec": {
                "domainName": "example.com",
                "zoneClassRef": {"name": "hosted"},
                "provider": PROVIDER,
                **spec,
            },
        }
    )


def record_set(
    name: str, owner: str = "www", *, namespace: str = "team", metadata: Mapping[str, Any] | None = None, **spec: Any
) -> RecordSet:
    """Build a RecordSet in Zone team/example. The default type is A."""
    body = {} if "type" in spec else {"type": "A", "a": {"addresses": ["192.0.2.1"]}}
    return parse_record_set(
        {
            "apiVersion": API_VERSION,
            "kind": "RecordSet",
            "metadata": meta(namespace, name, **(metadata or {})),
            "spec": {
                "zoneRef": {"namespace": ZONE.namespace, "name": ZONE.name},
                "provider": PROVIDER,
                "name": owner,
                "ttl": 300,
                **body,
                **spec,
            },
        }
    )


def deleting(**overrides: Any) -> dict[str, Any]:
    """Return the metadata of a terminating object that has the core finalizer."""
    return {"deletionTimestamp": NOW, "finalizers": [CORE_FINALIZER], **overrides}


def inputs(
    *record_sets: RecordSet,
    zone: Zone | None = zone(),  # noqa: B008 - frozen
    zone_class: ZoneClass | None = zone_class(),  # noqa: B008 - frozen
    provider: Provider | None = provider(),  # noqa: B008 - frozen
    units: Iterable[ZoneUnit] = (),
    labels: Mapping[str, Mapping[str, str]] | None = None,
    answers: Mapping[ConversionKey, ConversionOutcome] | None = None,
) -> ZoneInputs:
    """Build valid inputs. `labels` lists the cached namespaces; by default, all are cached and unlabeled."""
    current = tuple(units)
    versions = resolve_versions(CONTRACTS, provider, zone, current)
    cached = {ZONE.namespace, *(claim.meta.namespace for claim in record_sets)}
    seen = {namespace: {} for namespace in cached} if labels is None else labels
    return ZoneInputs(ZONE, zone, zone_class, provider, record_sets, current, versions, Namespaces(seen), answers or {})


def with_terminating(given: ZoneInputs, *namespaces: str) -> ZoneInputs:
    return replace(given, namespaces=replace(given.namespaces, terminating=frozenset(namespaces)))


def units(
    composition: Composition, *, reported: bool = True, metadata: Mapping[str, Any] | None = None
) -> list[ZoneUnit]:
    """Return the ZoneUnits that a composition writes, with a Programmed status if `reported`."""
    assert composition.parts is not None
    return [unit(spec, reported=reported, metadata=metadata) for spec in composition.parts.values()]


def unit(
    spec: ZoneUnitSpec,
    *,
    reported: bool = True,
    metadata: Mapping[str, Any] | None = None,
    gone: Iterable[ObjectKey] = (),
) -> ZoneUnit:
    """Build a ZoneUnit with provider status. Items in `gone` are reported as deleted."""
    good = [condition("Accepted", "True", "Accepted"), condition("Programmed", "True", "Programmed")]
    deleted = set(gone)
    status: dict[str, Any] = {}
    if reported:
        status = {
            "observedGeneration": 1,
            "zone": {"conditions": good, "nameServers": ["ns1.example.com"]},
            "recordSets": [
                {
                    "recordSetNamespace": item.record_set_namespace,
                    "recordSetName": item.record_set_name,
                    "observedGeneration": item.observed_generation,
                    **({"deletionCompleted": True} if item.key in deleted else {"conditions": good}),
                }
                for item in spec.record_sets
            ],
        }
    name = part_name(ZONE.name, spec.part)
    return parse_zone_unit({"metadata": meta("team", name, **(metadata or {})), "spec": spec.dump(), "status": status})


def position(parts: Mapping[int, Sequence[UnitRecordSet]]) -> dict[ObjectKey, int]:
    return {item.key: part for part, items in parts.items() for item in items}


def stored_in(parts: Mapping[int, Sequence[UnitRecordSet]]) -> MergedZoneUnit:
    items = {item.key: item for members in parts.values() for item in members}
    return MergedZoneUnit(items, position(parts), {})
