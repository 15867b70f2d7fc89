"""The chart values that replace an external-dns instance, and the objects that the chart makes of them."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain
from typing import Final

from controllers.api.endpoint_group import ADOPTION_ANNOTATION
from controllers.api.group import ZONE_CLASSES, ZONES
from controllers.api.pattern import MAX_PATTERN_CHARS
from controllers.api.switches import source_switch
from controllers.apps.registry import SOURCES, AppsConfig
from controllers.core.webhook.claims import validate_grants
from controllers.providers.shared.account import Account, AccountZone
from controllers.providers.shared.api import DeletionPolicy
from controllers.registry import REGISTRATIONS
from kube.objects import ResourceRef
from operations.imports.external_dns.settings import Settings
from operations.output.errors import CommandError
from operations.read.manifests import Manifest
from operations.read.setting import OFF
from operations.read.tracking import track_ownership
from ownership.naming import OwnerID
from zonemodel.field import Field

_NAMESPACES_PER_GRANT: Final = (1, 4, 16, 64)
_NAMESPACE_LABEL: Final = "kubernetes.io/metadata.name"


@dataclass(frozen=True, slots=True)
class GrantedName:
    """The types that a namespace may publish and adopt at a relative name."""

    namespace: str
    name: str
    types: tuple[str, ...]


def build_grants(domain: str, names: Collection[GrantedName], *, is_open: bool) -> list[Manifest]:
    """Return `allowedRecordSets`. Raises CommandError if the names exceed the limits of a Zone.

    Only a grant that lists a name lets a source adopt its records. An open zone also gets the grant for unused names.
    """
    by_namespace = defaultdict(list)
    for each in names:
        by_namespace[each.namespace].append(each)
    for_unused: list[Manifest] = [{"namespaces": {"from": "All"}}] if is_open else []
    groups = [by_namespace[each] for each in sorted(by_namespace)]
    # With too many namespaces, several share a grant. That still gives them less than external-dns did.
    for size in _NAMESPACES_PER_GRANT:
        shares = (list(chain(*groups[start : start + size])) for start in range(0, len(groups), size))
        grants = [*for_unused, *map(_build_grant, shares)]
        errors = list(validate_grants(Field("allowedRecordSets", grants)))
        if not errors:
            return grants
    raise CommandError(
        f"zone {domain} has too many names to grant them one by one: {errors[0]}",
        "run the trial in parts by appending `-- --namespace=NAME`, and combine their grants into wider patterns",
    )


def _build_grant(names: Collection[GrantedName]) -> Manifest:
    by_types = defaultdict(set)
    for each in names:
        by_types[each.types].add(each.name)
    namespaces = {"key": _NAMESPACE_LABEL, "operator": "In", "values": sorted({each.namespace for each in names})}
    records = [
        {"name": {"pattern": pattern}, "types": list(types)}
        for types in sorted(by_types)
        for pattern in _patterns(by_types[types])
    ]
    return {"namespaces": {"selector": {"matchExpressions": [namespaces]}}, "records": records}


def _patterns(names: Iterable[str]) -> list[str]:
    patterns: list[str] = []
    for literal in (re.escape(name).replace(r"\-", "-") for name in sorted(names)):
        if patterns and len(patterns[-1]) + len(literal) < MAX_PATTERN_CHARS:
            patterns[-1] += f"|{literal}"
        else:
            patterns.append(literal)
    return patterns


def build_domain(settings: Settings, zone: AccountZone, grants: list[Manifest]) -> Manifest:
    """Return an item of the chart's `zones.domains`."""
    domain: Manifest = {"name": zone.domain}
    if zone.id:
        domain["zoneID"] = zone.id
    if settings.excluded_networks:
        domain["sources"] = {"excludeNetworks": list(settings.excluded_networks)}
    return domain | {"adoptRecords": True, "allowedRecordSets": grants}


def build_values(settings: Settings, account: Account, domains: Sequence[Manifest], owner: OwnerID | None) -> Manifest:
    """Return complete chart values, which enable only the account's provider. Without `owner`, tracking is off."""
    providers: Manifest = {each.name: {"enabled": False} for each in REGISTRATIONS}
    in_process = {"conversionAPI": {"enabled": False}}
    providers[settings.provider] = {"enabled": True, "endpoint": in_process, **account.chart_values}
    parameters = dict(account.parameters)
    if settings.retains_records:
        parameters["recordDeletionPolicy"] = DeletionPolicy.RETAIN.value
    zones = {
        "provider": settings.provider,
        "ownerID": owner or OFF,
        "identity": dict(account.identity),
        "parameters": parameters,
        "domains": list(domains),
    }
    return {"providers": providers, "endpoint": _source_values(settings.apps), "zones": zones}


def _source_values(apps: AppsConfig) -> Manifest:
    values: Manifest = {}
    for source in SOURCES:
        is_enabled = source.name in apps.sources
        if is_enabled != source.enabled:
            _, key, _ = source_switch(source.name).chart_value.split(".")
            values[key] = {"enabled": is_enabled}
    if apps.istio_namespaces:
        values["istioNamespaces"] = sorted(apps.istio_namespaces)
    return values


def declared_objects(values: Manifest, namespace: str) -> Iterator[Manifest]:
    """Yield the identity, ZoneClass and Zones that the chart creates for the result of `build_values`."""

    def build(ref: ResourceRef, name: str, spec: Manifest, **metadata: object) -> Manifest:
        metadata = {"namespace": namespace, "name": name, **metadata}
        return {"apiVersion": ref.api_version, "kind": ref.kind, "metadata": metadata, "spec": spec}

    zones = values["zones"]
    provider = next(each for each in REGISTRATIONS if each.name == zones["provider"])
    class_spec: Manifest = {
        "provider": provider.binding.provider.dump(),
        "controllerName": provider.binding.controller_name,
        "deletionProtection": True,
        "parameters": dict(zones["parameters"]),
    }
    if zones["ownerID"] != OFF:
        class_spec["parameters"]["ownership"] = track_ownership(zones["ownerID"])
    if provider.identity is not None:
        yield build(provider.identity.ref, provider.name, zones["identity"])
        class_spec["identityRef"] = {"name": provider.name}
    yield build(ZONE_CLASSES, provider.name, class_spec)
    for domain in zones["domains"]:
        spec = {
            "domainName": domain["name"],
            "provider": provider.binding.provider.dump(),
            "zoneClassRef": {"name": provider.name},
            **{key: domain[key] for key in ("sources", "allowedRecordSets") if domain.get(key)},
        }
        if "zoneID" in domain:
            spec["adoption"] = {provider.zone_adoption_key: domain["zoneID"]}
        yield build(ZONES, domain["name"], spec, annotations={ADOPTION_ANNOTATION: "enabled"})
