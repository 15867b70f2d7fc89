"""The trial: the manager's planners, run on the Zones that the chart would create.

The sources are planned twice. With Zones that grant everything, they show what is requested. The registry then decides
which of those names are granted, and the second run predicts what the manager does with these grants.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from importlib import import_module
from typing import Final

from controllers.api.group import NAMESPACES, PROVIDERS, ZONE_CLASSES, ZONES
from controllers.api.record_set import RecordSet
from controllers.api.zone_unit import UnitRecordSet
from controllers.apps.endpoint.selection import domain_suffixes
from controllers.apps.source.istio import ISTIO_GATEWAY_SOURCE, VIRTUAL_SERVICE_SOURCE, find_balancer_namespaces
from controllers.apps.source.traefik import INGRESS_ROUTES, TRAEFIK_SOURCE
from controllers.core.preview.dry_run import ClusterState, ZoneDiff, make_plan
from controllers.providers.shared.account import Account, AccountZone, ExternalDnsFlags, ListedZone, SettingError
from controllers.providers.shared.lifecycle.model import Item, RemoteRecord
from controllers.providers.shared.lifecycle.ownership.orphans import is_orphan
from controllers.providers.shared.lifecycle.ownership.snapshot import SnapshotMemory
from controllers.providers.shared.lifecycle.ownership.tracker import OwnershipTracker, Tracking
from controllers.providers.shared.lifecycle.plan import Plan, Planner
from controllers.providers.shared.lifecycle.record_set import plan_and_review
from controllers.providers.shared.lifecycle.registry import HOST_TYPES, Registry
from controllers.providers.shared.lifecycle.state import RecordSetState
from controllers.registry import REGISTRATIONS
from kube.client import Client
from kube.errors import Forbidden, NotFound, ResourceNotServed
from kube.objects import ObjectKey
from kube.text import format_list
from kube.timestamp import format_now
from operations.change.predict.dry_run import parse_state
from operations.change.predict.sources import SourcePrediction, predict_endpoints, predict_record_sets
from operations.imports.external_dns.report import MAX_LISTED_HOSTNAMES, Result, TrialReport, ZoneResults
from operations.imports.external_dns.settings import Settings, describe_unread, parse_settings
from operations.imports.external_dns.values import (
    GrantedName,
    build_domain,
    build_grants,
    build_values,
    declared_objects,
)
from operations.output.errors import CommandError
from operations.read.manifests import Manifest
from operations.read.tracking import derive_owner_id
from ownership.naming import OwnerID
from zonemodel.extras import missing_extra_message
from zonemodel.name import OwnerName, owner_fqdn
from zonemodel.records import RecordType

_CLUSTER_NAMESPACE: Final = "kube-system"
"""It cannot be deleted, so its UID identifies a cluster. The release's namespace may not exist yet."""
_LEGACY_TRAEFIK_GROUP: Final = "traefik.containo.us"
_GRANT_EVERYTHING: Final = {
    "namespaces": {"from": "All"},
    "records": [{"name": {"pattern": ".*"}, "types": [each.value for each in RecordType]}],
}
_SAME_DOMAIN: Final = (
    "several zones have this domain; choose by appending `-- --zone-id-filter=ID` for each zone to migrate"
)


async def run_trial(client: Client, flags: ExternalDnsFlags, namespace: str, adopted: Sequence[str]) -> TrialReport:
    """Predict what an installation of the chart in `namespace` would do in the place of external-dns.

    Records without a registry entry count as this cluster's if their name matches a shell pattern in `adopted`.

    Raises:
        SettingError, CommandError: The settings allow no migration.
        KubeError, ProviderError: The cluster or the provider cannot be read.
    """
    settings = parse_settings(flags)
    try:
        module = import_module(f"controllers.providers.{settings.provider}.account")
    except ModuleNotFoundError as error:
        raise CommandError(missing_extra_message("This migration", settings.provider)) from error
    if settings.apps.sources & {ISTIO_GATEWAY_SOURCE.name, VIRTUAL_SERVICE_SOURCE.name}:
        # external-dns takes the Services of every namespace, and dns-api only those of the listed ones.
        apps = replace(settings.apps, istio_namespaces=await find_balancer_namespaces(client))
        settings = replace(settings, apps=apps)
    namespaces = (await client.list(NAMESPACES)).items
    # The ID of external-dns alone does not qualify: clusters often share it, and would overwrite each other's snapshot.
    owner = derive_owner_id(settings.owner_id, _find_cluster_uid(namespaces))
    async with module.open_account(flags, namespace) as account:
        report = await Trial(client, settings, account, namespace, namespaces, owner, adopted).run()
    return replace(report, warnings=[*settings.warnings, *describe_unread(flags), *report.warnings])


def _find_cluster_uid(namespaces: Sequence[Manifest]) -> str:
    for each in namespaces:
        if each["metadata"]["name"] == _CLUSTER_NAMESPACE:
            return str(each["metadata"]["uid"])
    raise CommandError(
        f"the owner ID is derived from the namespace {_CLUSTER_NAMESPACE}, which the cluster does not list",
        "use credentials that may list all namespaces",
    )


async def describe_legacy_routes(client: Client) -> list[str]:
    """Return warnings for the routes in Traefik's former API group, which no source reads. Raises KubeError."""
    warnings = []
    for ref in INGRESS_ROUTES:
        problem = f"dns-api does not read {ref.kind}s of {_LEGACY_TRAEFIK_GROUP}"
        try:
            routes = (await client.list(replace(ref, group=_LEGACY_TRAEFIK_GROUP))).items
        except (NotFound, ResourceNotServed):
            continue
        except Forbidden:
            warnings.append(f"{problem}, and you may not list them; move any to {ref.group}")
            continue
        if names := sorted(str(ObjectKey.parse(each)) for each in routes):
            warnings.append(f"{problem}; move {format_list(names, MAX_LISTED_HOSTNAMES)} to {ref.group}")
    return warnings


@dataclass(frozen=True, slots=True)
class _Zone:
    """A zone to migrate. `obstacles` collects, by hostname, why a source's request is not carried out."""

    found: AccountZone
    listed: ListedZone
    registry: Registry
    obstacles: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Trial:
    """The inputs of a trial. `cluster_owner` is an ID that no other cluster has. For the others, see `run_trial`."""

    client: Client
    settings: Settings
    account: Account
    namespace: str
    namespaces: Sequence[Manifest]
    cluster_owner: OwnerID
    adopted: Sequence[str] = ()

    @property
    def owner(self) -> OwnerID | None:
        """The owner ID in the values, or None if they leave ownership tracking off."""
        # Even a TXT registry does not show that a webhook's service stores values as long as a snapshot's.
        return None if self.settings.provider == "webhook" else self.cluster_owner

    async def run(self) -> TrialReport:
        supported, unsupported = self._select_zones()
        zones = await self._read_zones(supported)
        empty = self._build_empty_state()
        endpoints = await predict_endpoints(self.client, self.settings.apps, empty, {})

        unrestricted = self._build_values(zones, {domain: [_GRANT_EVERYTHING] for domain in zones})
        requested = await predict_record_sets(
            self.client, self._install(empty, unrestricted, zones), endpoints, endpoints
        )
        values = self._build_values(zones, {domain: self._grant(zone, requested) for domain, zone in zones.items()})

        state = self._install(empty, values, zones)
        generated = await predict_record_sets(self.client, state, endpoints, endpoints)
        _add_obstacles(zones, generated)
        results = []
        for diff in make_plan(empty, generated.apply_to(state)).zones:
            results += await self._predict_zone(zones[diff.domain_name], diff, generated.sources)
        for each in unsupported:
            results += await self._describe_unsupported(each)
        warnings = [*map(_describe_exclusion, unsupported), *self._find_unused_patterns(results)]
        if TRAEFIK_SOURCE.name in self.settings.apps.sources:
            warnings += await describe_legacy_routes(self.client)
        return TrialReport(results, values, warnings, list(self._notes(supported, generated)))

    def _select_zones(self) -> tuple[list[AccountZone], list[AccountZone]]:
        """Return the zones of external-dns that can be migrated, and those that cannot."""
        selected = sorted(filter(self.settings.selects, self.account.zones), key=lambda each: (each.domain, each.id))
        counts = Counter(each.domain for each in selected if not each.unsupported)
        supported, unsupported = [], []
        for zone in selected:
            if self.settings.is_only_parent(zone.domain, {each.domain for each in selected}):
                continue
            if zone.unsupported or counts[zone.domain] > 1:
                unsupported.append(replace(zone, unsupported=zone.unsupported or _SAME_DOMAIN))
            else:
                supported.append(zone)
        if not supported:
            no_match = "no zone matches the filters of external-dns; check that your credentials are for its account"
            raise SettingError("; ".join(map(_describe_exclusion, unsupported)) or no_match)
        return supported, unsupported

    async def _read_zones(self, found: Sequence[AccountZone]) -> dict[str, _Zone]:
        listed = [await each.read() for each in found]
        # The entry of a zone's apex has a name beside the apex, and is therefore in the parent zone.
        registry = self._read_registry([record for each in listed for record in each.listing.records])
        return {zone.domain: _Zone(zone, each, registry) for zone, each in zip(found, listed, strict=True)}

    def _read_registry(self, records: Sequence[RemoteRecord]) -> Registry:
        return Registry(self.account.provider.codec, records, self.settings.affix, self.settings.owner_id, self.adopted)

    def _build_empty_state(self) -> ClusterState:
        """Return the state after an installation without Zones."""
        namespaces = [{"metadata": {"name": self.namespace}}, *self.namespaces]
        providers = [each.provider_manifest() for each in REGISTRATIONS if each.name == self.settings.provider]
        return parse_state({NAMESPACES: namespaces, PROVIDERS: providers})

    def _build_values(self, zones: Mapping[str, _Zone], grants: Mapping[str, list[Manifest]]) -> Manifest:
        domains = [build_domain(self.settings, zone.found, grants[domain]) for domain, zone in zones.items()]
        return build_values(self.settings, self.account, domains, self.owner)

    def _install(self, state: ClusterState, values: Manifest, zones: Mapping[str, _Zone]) -> ClusterState:
        """Add the objects of the values, as they are once the provider has adopted the zones."""
        by_kind = defaultdict(list)
        now = format_now()
        for obj in declared_objects(values, self.namespace):
            obj["metadata"] |= {"creationTimestamp": now, "generation": 1}
            by_kind[obj["kind"]].append(obj)
        for obj in by_kind[ZONES.kind]:
            obj["status"] = {"provider": {"data": zones[obj["spec"]["domainName"]].listed.remote.public_data}}
        declared = parse_state({ref: by_kind[ref.kind] for ref in (ZONE_CLASSES, ZONES)})
        return replace(state, zone_classes=declared.zone_classes, zones=declared.zones)

    def _grant(self, zone: _Zone, requested: SourcePrediction) -> list[Manifest]:
        """Grant the requested names whose records are absent or proven to be ours, and note why others are not."""
        domain = zone.found.domain
        by_hostname = defaultdict(list)
        for each in requested.record_sets.values():
            if each.spec.zone_ref.name == domain:
                by_hostname[owner_fqdn(OwnerName(each.spec.name), domain)].append(each)
        granted: list[GrantedName] = []
        for hostname, record_sets in by_hostname.items():
            allowed = [each for each in record_sets if self.settings.allows(each.meta.namespace, hostname)]
            sources = ", ".join(sorted({requested.sources[each.key] for each in record_sets}))
            if obstacle := self._find_obstacle(zone, allowed):
                zone.obstacles[hostname] = f"{sources}: {obstacle}"
            else:
                granted += [_granted_name(zone, hostname, each) for each in allowed]
        return build_grants(domain, granted, is_open=self.settings.is_open(domain))

    def _find_obstacle(self, zone: _Zone, record_sets: Sequence[RecordSet]) -> str:
        """Return why the RecordSets of one hostname must not adopt its records, or an empty string."""
        if not record_sets:
            return "The namespace or domain filter of external-dns excludes it."
        # Any tenant can leave a DNSEndpoint for NS or MX records that external-dns ignores. That must not earn a grant.
        types = {str(each.spec.type) for each in record_sets}
        if unmanaged := sorted(types.difference(HOST_TYPES, self.settings.other_types)):
            return f"external-dns does not manage {', '.join(unmanaged)} records. To grant them, extend --managed-record-types."
        codec = self.account.provider.codec
        for record_set in record_sets:
            item = self._convert(zone, record_set)
            # The other members of a routing policy are peers, which an adoption leaves alone.
            affected = [each for each in zone.listed.listing.matching(item) if not codec.is_peer(item, each)]
            unproven = [each for each in affected if not zone.registry.is_ours(each)]
            if any(map(zone.registry.owners, unproven)):
                return "Its request is refused."
            if unproven:
                return f"If the {item.source.type} records are this cluster's, add --adopt '{item.name}'."
        if _do_namespaces_disagree(record_sets):
            return "Several namespaces request different records, but a hostname has one owner. Move them into one."
        return ""

    def _convert(self, zone: _Zone, record_set: RecordSet) -> Item:
        identity = {"recordSetNamespace": record_set.meta.namespace, "recordSetName": record_set.meta.name}
        source = UnitRecordSet.model_validate(record_set.spec.dump() | identity | {"observedGeneration": 1})
        return self.account.provider.codec.convert(source, zone.found.domain)

    async def _predict_zone(self, zone: _Zone, diff: ZoneDiff, sources: Mapping[ObjectKey, str]) -> list[Result]:
        domain = zone.found.domain
        if diff.result is not None and not diff.result.accepted:
            raise CommandError(f"the Zone {domain} would not be accepted: {diff.result.message}")
        composed = [item for part in (diff.parts or {}).values() for item in part.record_sets]
        carried_out = []
        for plan in await self._plan_records(zone, composed):
            if plan.blocked is None:
                carried_out.append((plan, sources[plan.key]))
            else:
                zone.obstacles.setdefault(plan.item.name, f"{sources[plan.key]}: {plan.blocked.message}")
        for each in diff.record_sets:
            if each.result is not None and not each.result.accepted:
                hostname = owner_fqdn(OwnerName(each.owner), domain)
                zone.obstacles.setdefault(hostname, f"{sources[each.key]}: {each.result.message}")
        return ZoneResults(domain, zone.registry, zone.obstacles).classify(zone.listed.listing.records, carried_out)

    async def _plan_records(self, zone: _Zone, composed: Sequence[UnitRecordSet]) -> list[Plan]:
        # A provider that leaves conflicting types to its service would learn of them only by writing.
        provider = replace(self.account.provider, checks_type_conflicts=True)
        domain, listed = zone.found.domain, zone.listed
        items = await listed.adjust([provider.codec.convert(each, domain) for each in composed])
        planner = Planner(provider, listed.remote, domain, listed.listing)
        tracker = None
        if self.owner is not None:
            tracking = Tracking(SnapshotMemory(listed.remote.id, self.owner), self.namespace, items)
            tracker = OwnershipTracker(tracking, listed.ownership, planner)
        plans = await plan_and_review(
            planner, items, {item.key: RecordSetState() for item in items}, self.namespace, tracker
        )
        return [plan for plan in plans if not is_orphan(plan)]

    async def _describe_unsupported(self, zone: AccountZone) -> list[Result]:
        records = (await zone.read()).listing.records
        results = ZoneResults(zone.domain, self._read_registry(records), unrequested="Its zone is not migrated.")
        return [replace(each, zone=f"{zone.domain} ({zone.id})") for each in results.classify(records)]

    def _find_unused_patterns(self, results: Sequence[Result]) -> Iterator[str]:
        for flag in self.settings.find_unmatched(self.account.zones):
            yield f"{flag} matches no zone; check that your credentials can read all zones of external-dns"
        for pattern in self.adopted:
            if not any(fnmatchcase(each.name, pattern) for each in results):
                yield f"--adopt {pattern} matches no name"

    def _notes(self, zones: Sequence[AccountZone], generated: SourcePrediction) -> Iterator[str]:
        if generated.outside:
            yield f"no migrated zone contains {format_list(sorted(generated.outside), MAX_LISTED_HOSTNAMES)}"
        if closed := [each.domain for each in zones if not self.settings.is_open(each.domain)]:
            yield f"external-dns has filters within {', '.join(closed)}, so new names there need a grant in allowedRecordSets"
        if any(each.spec.name.startswith("*") for each in generated.record_sets.values()):
            yield "the values grant only the present wildcards, so new ones need a pattern in allowedRecordSets"
        if trusted := sorted(self.settings.apps.istio_namespaces):
            yield (
                f"Services in {', '.join(trusted)} can supply the address of any Istio Gateway; "
                "remove the namespaces of tenants from endpoint.istioNamespaces"
            )
        if self.owner is None:
            yield (
                "ownership tracking is off; if the service stores TXT values of 3,500 octets, "
                f"turn it on by setting zones.ownerID to {self.cluster_owner}"
            )
        else:
            yield f"the owner ID {self.owner} is for this cluster only; generate the values of each cluster separately"
        yield f"before the switch, {self.account.preparation}"


def _describe_exclusion(zone: AccountZone) -> str:
    return f"zone {zone.domain} ({zone.id}) cannot be migrated: {zone.unsupported}"


def _add_obstacles(zones: Mapping[str, _Zone], generated: SourcePrediction) -> None:
    for each in generated.unpublished:
        domain = next((suffix for suffix in domain_suffixes(each.hostname) if suffix in zones), None)
        if domain is None:
            generated.outside.add(each.hostname)
        else:
            zones[domain].obstacles.setdefault(each.hostname, f"{each.source}: {each.message}")


def _do_namespaces_disagree(record_sets: Sequence[RecordSet]) -> bool:
    """Return whether the outcome would depend on which namespace the manager happens to reconcile first."""
    specs = defaultdict(list)
    for each in sorted(record_sets, key=lambda each: each.spec.type):
        specs[each.meta.namespace].append(each.spec)
    first, *others = specs.values()
    return any(each != first for each in others)


def _granted_name(zone: _Zone, hostname: str, record_set: RecordSet) -> GrantedName:
    """Grant a RecordSet's type. A host may later change between addresses and a CNAME, unless others have those."""
    types = {str(record_set.spec.type)}
    if types <= HOST_TYPES:
        foreign = {each.type for each in zone.listed.listing.at_name(hostname) if not zone.registry.is_ours(each)}
        types |= HOST_TYPES - foreign
    return GrantedName(record_set.meta.namespace, record_set.spec.name, tuple(sorted(types)))
