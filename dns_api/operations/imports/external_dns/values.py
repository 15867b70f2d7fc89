"""The chart values that replace the instances of external-dns, and the objects that the chart makes of them."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from controllers.api.group import ZONE_CLASSES, ZONES
from controllers.api.pattern import MAX_PATTERN_CHARS
from controllers.api.switches import source_switch
from controllers.api.zone import MAX_TAKEOVERS
from controllers.apps.registry import SOURCES, AppsConfig
from controllers.core.webhook.claims import validate_grants
from controllers.providers.shared.api import DeletionPolicy
from controllers.registry import REGISTRATIONS
from dns_api.operations.change.setting import OFF
from dns_api.operations.imports.external_dns.settings import WEBHOOK, escape_name, without_empty
from dns_api.operations.imports.external_dns.sidecars import Sidecars
from dns_api.operations.imports.external_dns.zones import Entry, GrantedName, MigratedZone, build_registries, zone_name
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.tracking import derive_owner_id, track_ownership
from lib.base.field import Field
from lib.kube.objects import Manifest, ResourceRef
from lib.zonemodel.name import Fqdn, relative_to
from ownership.naming import OwnerID

_NAMESPACE_LABEL: Final = "kubernetes.io/metadata.name"
_INHERITED: Final = ("allowedRecordSets", "sources")
"""The fields that a domain takes from its entry unless it has its own."""

type GrantBuilder = Callable[[MigratedZone], list[Manifest]]


def build_grants(zone: MigratedZone) -> list[Manifest]:
    """Return `allowedRecordSets`. Raises CommandError if they exceed the limits of a Zone."""
    by_namespace = defaultdict(list)
    for each in zone.granted:
        by_namespace[each.namespace].append(each)
    grants = [_build_open_grant(zone)]
    grants += [_build_grant(each, by_namespace[each]) for each in sorted(by_namespace)]
    for error in validate_grants(Field("allowedRecordSets", grants)):
        raise CommandError(
            f"zone {zone.domain} has too many shared names and delegations, each of which needs a grant: {error}",
            "append `-- --exclude-domains=DOMAIN` for them, and replace that filter in the values with one wider grant",
        )
    return grants


def _build_open_grant(zone: MigratedZone) -> Manifest:
    """Allow what external-dns allows: any object that it reads can have any unused name."""
    namespaces: Manifest = {"from": "All"}
    if zone.namespaces:
        requirement = {"key": _NAMESPACE_LABEL, "operator": "In", "values": zone.namespaces}
        namespaces = {"selector": {"matchExpressions": [requirement]}}
    patterns = _join_patterns(zone.writers[0].build_name_patterns(zone.domain))
    records = [{"name": {"pattern": each}, "types": zone.open_types} for each in patterns]
    return {"namespaces": namespaces, "open": True, "records": records}


def _build_grant(namespace: str, names: Collection[GrantedName]) -> Manifest:
    by_types = defaultdict(set)
    for each in names:
        by_types[each.types].add(each.name)
    records = [
        {"name": {"pattern": pattern}, "types": list(types)}
        for types in sorted(by_types)
        for pattern in _join_patterns(map(escape_name, by_types[types]))
    ]
    return {"namespaces": {"selector": {"matchLabels": {_NAMESPACE_LABEL: namespace}}}, "records": records}


def _join_patterns(alternatives: Iterable[str]) -> list[str]:
    patterns: list[str] = []
    for each in sorted(alternatives):
        if patterns and len(patterns[-1]) + len(each) < MAX_PATTERN_CHARS:
            patterns[-1] += f"|{each}"
        else:
            patterns.append(each)
    return patterns


@dataclass(frozen=True, slots=True)
class Release:
    """The one release that replaces all instances."""

    cluster_uid: str
    entries: Sequence[Entry]
    apps: AppsConfig
    sidecars: Sidecars

    def cluster_owner(self, entry: Entry) -> OwnerID:
        """The ID of external-dns alone does not qualify: clusters often share it, and would overwrite each other."""
        return derive_owner_id(entry.settings.owner_id, self.cluster_uid)

    def owner(self, entry: Entry) -> OwnerID | None:
        """Return the owner ID in the values, or None if they leave ownership tracking off."""
        return self.cluster_owner(entry) if entry.settings.is_tracked else None

    def build_values(self, grants: GrantBuilder = build_grants) -> Manifest:
        """Return complete chart values, which enable only the providers in use."""
        providers: Manifest = {each.name: {"enabled": False} for each in REGISTRATIONS}
        endpoints = {}
        for entry in self.entries:
            name, provider = entry.settings.name, entry.settings.provider
            providers[provider] = {"enabled": True, "endpoint": {"conversionAPI": {"enabled": False}}}
            if provider == WEBHOOK:
                endpoints[name] = {**entry.account.endpoint, "name": name, **self.sidecars.endpoints[name]}
        if endpoints:
            providers[WEBHOOK]["endpoints"] = list(endpoints.values())
        zones = [self._build_entry(each, grants) for each in self.entries]
        for_sidecars = self.sidecars.chart_values
        return {
            "providers": providers,
            "endpoint": _source_values(self.apps),
            "zones": zones,
            **for_sidecars,
            # Like external-dns, the release is one pod that needs no certificate.
            "manager": {"replicas": 1, "secrets": {}, **for_sidecars.get("manager", {})},
            "webhook": {"service": {"enabled": False}},
        }

    def _build_entry(self, entry: Entry, grants: GrantBuilder) -> Manifest:
        values = {
            "name": entry.name,
            "provider": entry.settings.provider,
            "ownerID": self.owner(entry) or OFF,
            "identity": dict(entry.account.identity),
            "parameters": _build_parameters(entry),
        }
        domains = [self._build_domain(entry, each, grants) for each in entry.zones]
        for key in _INHERITED:
            if all(each[key] == domains[0][key] for each in domains):
                values[key] = domains[0][key]
                domains = [each | {key: None} for each in domains]
        return without_empty(values | {"domains": list(map(without_empty, domains))})

    def _build_domain(self, entry: Entry, zone: MigratedZone, grants: GrantBuilder) -> Manifest:
        selectors = [each for writer in zone.writers for each in writer.build_selectors(self.apps.sources)]
        # A Zone without selectors would lose the sources that another view selects.
        # The chart also requires a selector beside coverChildZones.
        covers_children = self._has_foreign_child(zone)
        is_alone = len(self.entries) == 1 and selectors == [{}] and not covers_children
        sources = {"select": [] if is_alone else selectors, **entry.settings.build_zone_settings(zone.domain)}
        sources["defaults"] = zone.defaults | sources.get("defaults", {})
        sources["coverChildZones"] = covers_children
        sources = without_empty(sources)
        if zone.has_private_addresses and not zone.found.is_private:
            sources.setdefault("excludeNetworks", [])  # A public Zone would otherwise refuse these addresses.
        fields = {"allowedRecordSets": grants(zone), "sources": sources}
        return {"name": zone.domain, "zoneID": zone.found.id, **fields, "takeovers": _build_takeovers(zone)}

    def _has_foreign_child(self, zone: MigratedZone) -> bool:
        """Return whether external-dns publishes names in a zone although another view has a child zone for them."""
        children = [each for entry in self.entries for each in entry.zones if each.domain.endswith(f".{zone.domain}")]
        return any(
            zone.writers[0] not in each.writers or zone.found.is_private != each.found.is_private for each in children
        )


def _build_takeovers(zone: MigratedZone) -> list[Manifest]:
    if len(zone.takeovers) > MAX_TAKEOVERS:
        raise CommandError(
            f"zone {zone.domain} has {len(zone.takeovers):,} hostnames without a registry entry; a Zone can take over {MAX_TAKEOVERS:,}",
            "switch with a narrower --adopt, and list the other hostnames in `takeovers` once these are live",
        )
    names = sorted(zone.takeovers.items())
    return [{"name": relative_to(Fqdn(name), zone.domain), "namespace": namespace} for name, namespace in names]


def _build_parameters(entry: Entry) -> Manifest:
    zone = entry.zones[0]
    parameters: Manifest = {"importRegistries": build_registries(entry.zones)}
    if entry.settings.provider == WEBHOOK:
        parameters["endpoint"] = entry.settings.name
    if zone.found.is_private:
        parameters["zoneType"] = "Private"
    if any(each.retains_records for each in zone.writers):
        parameters["recordDeletionPolicy"] = DeletionPolicy.RETAIN.value
    return parameters


def _source_values(apps: AppsConfig) -> Manifest:
    """Return the `endpoint` values. They also list the disabled sources, which a provider's values file could enable."""
    values: Manifest = {}
    for source in SOURCES:
        _, key, _ = source_switch(source.name).chart_value.split(".")
        values[key] = {"enabled": source.name in apps.sources}
    if apps.nodes is not None:
        values["nodeSource"]["domain"] = apps.nodes.domain
    if apps.max_hostnames != AppsConfig().max_hostnames:
        values["maxHostnamesPerNamespace"] = apps.max_hostnames
    if apps.istio_namespaces:
        values["istioNamespaces"] = sorted(apps.istio_namespaces)
    return values


def declared_objects(values: Manifest, namespace: str) -> list[Manifest]:
    """Return the identities, ZoneClasses and Zones that the chart creates for the result of `build_values`."""
    return [each for entry in values["zones"] for each in _declare_entry(entry, namespace)]


def _declare_entry(entry: Manifest, namespace: str) -> Iterator[Manifest]:
    def build(ref: ResourceRef, name: str, spec: Manifest) -> Manifest:
        metadata = {"namespace": namespace, "name": name}
        return {"apiVersion": ref.api_version, "kind": ref.kind, "metadata": metadata, "spec": spec}

    provider = next(each for each in REGISTRATIONS if each.name == entry["provider"])
    class_name = entry.get("name", provider.name)
    class_spec: Manifest = {
        "provider": provider.binding.provider.dump(),
        "controllerName": provider.binding.controller_name,
        "deletionProtection": True,
        "parameters": dict(entry["parameters"]),
    }
    if entry["ownerID"] != OFF:
        class_spec["parameters"]["ownership"] = track_ownership(entry["ownerID"])
    if provider.identity is not None:
        yield build(provider.identity.ref, class_name, entry["identity"])
        class_spec["identityRef"] = {"name": class_name}
    yield build(ZONE_CLASSES, class_name, class_spec)
    for domain in entry["domains"]:
        spec = {
            "domainName": domain["name"],
            "provider": provider.binding.provider.dump(),
            "zoneClassRef": {"name": class_name},
            **without_empty({key: domain.get(key, entry.get(key)) for key in (*_INHERITED, "takeovers")}),
        }
        if "zoneID" in domain:
            spec["adoption"] = {provider.zone_adoption_key: domain["zoneID"]}
        yield build(ZONES, zone_name(domain["name"], entry.get("name", "")), spec)
