"""The trial: the manager's planners, run on the Zones that the chart would create.

The sources are planned twice. With Zones that grant everything, they show what is requested. The registry then decides
which of those names are granted, and the second run predicts what the manager does with these grants.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AsyncExitStack, contextmanager
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from importlib import import_module
from typing import Final
from urllib.parse import urlsplit

from controllers.api.endpoint import EndpointReason
from controllers.api.group import NAMESPACES, PROVIDERS, ZONE_CLASSES, ZONES
from controllers.api.zone_unit import UnitRecordSet
from controllers.apps.endpoint.selection import domain_suffixes
from controllers.apps.registry import AppsConfig
from controllers.apps.shared.nodes import NodeSettings
from controllers.apps.source.annotations import PREFIXES
from controllers.apps.source.istio import ISTIO_GATEWAY_SOURCE, VIRTUAL_SERVICE_SOURCE, find_balancer_namespaces
from controllers.apps.source.traefik import TRAEFIK_SOURCE
from controllers.core.preview.zone_diff import ClusterState, ZoneDiff, make_plan
from controllers.core.webhook.claims import require_selector
from controllers.core.webhook.zone_sources import validate_sources
from controllers.providers.shared.account import Account, AccountZone, ExternalDnsFlags, SettingError
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.gate import block_registry_entry
from controllers.providers.shared.lifecycle.ownership.snapshot import SnapshotMemory
from controllers.providers.shared.lifecycle.ownership.tracker import OwnershipTracker, Tracking
from controllers.providers.shared.lifecycle.plan import Plan, Planner
from controllers.providers.shared.lifecycle.record_set import plan_and_review
from controllers.providers.shared.lifecycle.registry_import import identify_snapshot
from controllers.providers.shared.lifecycle.state import RecordSetState
from controllers.providers.webhook.account import DEFAULT_URL
from controllers.registry import REGISTRATIONS
from dns_api.operations.change.predict.source_records import SourcePrediction, predict_endpoints, predict_record_sets
from dns_api.operations.change.predict.state import parse_state
from dns_api.operations.imports.external_dns.flags import Gap
from dns_api.operations.imports.external_dns.installed import EXISTING_ZONES, find_replaced, read_installed
from dns_api.operations.imports.external_dns.instances import Instance
from dns_api.operations.imports.external_dns.report import Outcome, Result, TrialReport, ZoneResults
from dns_api.operations.imports.external_dns.settings import WEBHOOK, Settings
from dns_api.operations.imports.external_dns.sidecars import Sidecars, is_loopback
from dns_api.operations.imports.external_dns.values import Release, declared_objects
from dns_api.operations.imports.external_dns.workloads import MAX_LISTED, Workloads, describe_legacy_routes
from dns_api.operations.imports.external_dns.zones import (
    Adoption,
    Entry,
    MigratedZone,
    Obstacle,
    group_zones,
    number_repeats,
    zone_name,
)
from dns_api.operations.output.errors import CommandError
from lib.base.extras import missing_extra_message
from lib.base.field import Field
from lib.base.text import format_list
from lib.base.timestamp import format_now
from lib.kube.client import Client
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.records import RecordType
from ownership.naming import OwnerID

_CLUSTER_NAMESPACE: Final = "kube-system"
"""It cannot be deleted, so its UID identifies a cluster. The release's namespace may not exist yet."""
_MAX_NAME_CHARS: Final = 24
_GRANT_EVERYTHING: Final = {
    "namespaces": {"from": "All"},
    "records": [{"name": {"pattern": ".*"}, "types": [each.value for each in RecordType]}],
}
_DEFAULT_TARGETS: Final = "a Zone's default serves any object without an address, and never replaces a declared target"
_FILTERED: Final = (EndpointReason.NOT_SELECTED, EndpointReason.ADDRESSES_EXCLUDED, EndpointReason.SOURCE_DISABLED)
"""These follow from the flags, so external-dns ignores the same requests."""
_WEIGHTED_GRANT: Final = "{namespaces: {from: All}, records: [{name: {pattern: www}, types: [A, AAAA, CNAME]}]}"


@dataclass(slots=True)
class Trial:
    """A prediction of what an installation of the chart in `namespace` would do in the place of external-dns.

    Attributes:
        adoptions: The records that count as this cluster's although they have no registry entry.
        waived: The names of the gaps that the user accepts.
    """

    client: Client
    namespace: str
    adoptions: Sequence[Adoption] = ()
    waived: Collection[str] = ()
    _gaps: list[tuple[Instance, Gap]] = field(default_factory=list)
    _warnings: list[str] = field(default_factory=list)

    async def run(self, instances: Sequence[Instance]) -> TrialReport:
        """Run the trial. Raises SettingError or CommandError if no migration is possible, or KubeError."""
        all_settings = list(map(Settings, number_repeats(map(_choose_name, instances)), instances, strict=True))
        namespaces = (await self.client.list(NAMESPACES)).items
        installed = await read_installed(self.client)
        async with AsyncExitStack() as stack:
            entries = group_zones(await self._read_zones(all_settings, stack), self.adoptions)
            webhooks = {
                each.settings.name: each.settings.instance for each in entries if each.settings.provider == WEBHOOK
            }
            apps = await self._configure_sources(all_settings)
            sidecars = Sidecars.build(webhooks, self.namespace)
            release = Release(_find_cluster_uid(namespaces), entries, apps, sidecars)
            results, generated = await self._predict(release, self._build_empty_state(namespaces), installed)
        self._gaps += [*sidecars.gaps, *_find_split_by_prefix(all_settings)]
        self._warnings += [*sidecars.warnings, *self._find_unused_options(results)]
        errors = []
        notes = [*_describe_release(release, generated), *sidecars.notes]
        for instance, gap in self._gaps:
            if gap.name in self.waived:
                notes.append(instance.describe(f"{gap.subject} is waived: {gap.consequence}"))
            else:
                advice = f"to accept that, add --waive {gap.name}"
                errors.append(instance.describe(f"{gap.subject} is not supported: {gap.consequence}; {advice}"))
        values = replace(release, apps=_with_room_to_grow(apps, generated)).build_values()
        replaced = list(find_replaced(installed, values, self.namespace))
        if replaced:
            problem = f"the values would replace those of the installation: {format_list(replaced, MAX_LISTED)}"
            if EXISTING_ZONES in self.waived:
                notes.append(problem)
            else:
                errors.append(f"{problem}; to print them and merge them into your own, add --waive {EXISTING_ZONES}")
        return TrialReport(
            results, None if errors else values, list(dict.fromkeys(errors)), self._warnings, list(dict.fromkeys(notes))
        )

    async def _read_zones(self, all_settings: Sequence[Settings], stack: AsyncExitStack) -> list[MigratedZone]:
        """Read each zone once, even if several instances write to it."""
        zones: dict[tuple[str, ...], MigratedZone] = {}
        for position, settings in enumerate(all_settings):
            with _naming_instance(settings):
                _check_own_address(settings, all_settings[:position])
                self._gaps += [(settings.instance, each) for each in settings.find_gaps()]
                account = await stack.enter_async_context(
                    open_account(settings.provider, settings.flags, self.namespace)
                )
                for found in self._select_zones(settings, account):
                    _validate_settings(settings, found.domain)
                    place = found.id or account.identity.get("server") or account.endpoint["url"]
                    key = (settings.provider, place, found.domain)
                    if key in zones:
                        self._add_writer(zones[key], settings)
                    else:
                        zones[key] = MigratedZone(found, await found.read(), account, [settings])
        return list(zones.values())

    def _select_zones(self, settings: Settings, account: Account) -> list[AccountZone]:
        selected = settings.select_zones(account.zones)
        problems = [
            f"zone {each.domain} cannot be migrated: {each.unsupported}" for each in selected if each.unsupported
        ]
        if len(problems) == len(selected):
            no_match = "no zone matches the filters of external-dns; check that your credentials are for its account"
            raise SettingError("; ".join(problems) or no_match)
        for flag in settings.find_unmatched(account.zones):
            problems.append(f"{flag} matches no zone; check that your credentials can read all zones of external-dns")
        self._warnings += map(settings.instance.describe, (*problems, *settings.find_warnings()))
        return [each for each in selected if not each.unsupported]

    def _add_writer(self, zone: MigratedZone, settings: Settings) -> None:
        first = zone.writers[0]
        zone.writers.append(settings)
        if first.build_zone_settings(zone.domain) != settings.build_zone_settings(zone.domain):
            problem = f"{zone.domain} gets the defaults and hostname filters of {first.instance.deployment}"
            self._gaps.append((settings.instance, Gap("shared-zone", problem, "a second instance with other settings")))

    async def _configure_sources(self, all_settings: Sequence[Settings]) -> AppsConfig:
        apps = AppsConfig(sources=frozenset(source for each in all_settings for source in each.sources))
        apps = replace(apps, nodes=self._configure_nodes([each for each in all_settings if each.node_domain]))
        if TRAEFIK_SOURCE.name in apps.sources:
            self._warnings += await describe_legacy_routes(self.client)
        if apps.sources & {ISTIO_GATEWAY_SOURCE.name, VIRTUAL_SERVICE_SOURCE.name}:
            # external-dns takes the Services of every namespace, and dns-api only those of the listed ones.
            return replace(apps, istio_namespaces=await find_balancer_namespaces(self.client))
        return apps

    def _configure_nodes(self, publishers: Sequence[Settings]) -> NodeSettings | None:
        """Return the settings for the instances that publish Nodes. Their filters become selectors of their Zones."""
        if not publishers:
            return None
        domain = publishers[0].node_domain
        for each in publishers:
            if each.node_domain != domain:
                problem = f"dns-api publishes Nodes below one domain, {domain}, and not below {each.node_domain}"
                self._gaps.append((each.instance, Gap("source=node", problem)))
        return NodeSettings(domain, self.namespace)

    def _build_empty_state(self, namespaces: Sequence[Manifest]) -> ClusterState:
        """Return the state after an installation without Zones."""
        providers = [each.provider_manifest() for each in REGISTRATIONS]
        return parse_state({NAMESPACES: [{"metadata": {"name": self.namespace}}, *namespaces], PROVIDERS: providers})

    async def _predict(
        self, release: Release, empty: ClusterState, installed: ClusterState
    ) -> tuple[list[Result], SourcePrediction]:
        entries = {zone_name(zone.domain, each.name): each for each in release.entries for zone in each.zones}
        zones = {zone_name(zone.domain, each.name): zone for each in release.entries for zone in each.zones}
        unrestricted = self._install(empty, release.build_values(lambda _: [_GRANT_EVERYTHING]), zones)
        endpoints = await predict_endpoints(self.client, release.apps, unrestricted, {})
        requested = await predict_record_sets(self.client, unrestricted, endpoints, endpoints)
        workloads = await Workloads.read(self.client, release.apps.sources)
        for name, zone in zones.items():
            zone.is_absent = workloads.is_deleted
            record_sets = [each for each in requested.record_sets.values() if each.spec.zone_ref.name == name]
            zone.decide(self.namespace, record_sets, requested.sources, self.adoptions)
            has_stayed = ObjectKey(self.namespace, name) in installed.zones
            zone.repeat_tokens = await _find_repeat_tokens(zone, release.owner(entries[name]), has_stayed=has_stayed)

        state = self._install(empty, release.build_values(), zones)
        generated = await predict_record_sets(self.client, state, endpoints, endpoints)
        _apply_rejections(zones, generated)
        results = []
        for diff in make_plan(empty, generated.apply_to(state)).zones:
            name = diff.key.name
            plans = await self._plan_zone(zones[name], diff, release.owner(entries[name]), generated.sources)
            found = ZoneResults(name, zones[name], workloads).classify(plans)
            if any(each.outcome in (Outcome.CREATED, Outcome.CHANGED) for each in found):
                self._gaps += [
                    (each.instance, gap) for each in zones[name].writers for gap in _find_causes(each, workloads)
                ]
            results += found
        return results, generated

    def _install(self, state: ClusterState, values: Manifest, zones: Mapping[str, MigratedZone]) -> ClusterState:
        """Add the objects of the values, as they are once the provider has adopted the zones."""
        by_kind = defaultdict(list)
        now = format_now()
        for obj in declared_objects(values, self.namespace):
            obj["metadata"] |= {"creationTimestamp": now, "generation": 1}
            by_kind[obj["kind"]].append(obj)
        for obj in by_kind[ZONES.kind]:
            obj["status"] = {"provider": {"data": zones[obj["metadata"]["name"]].listed.remote.public_data}}
        declared = parse_state({ref: by_kind[ref.kind] for ref in (ZONE_CLASSES, ZONES)})
        return replace(state, zone_classes=declared.zone_classes, zones=declared.zones)

    async def _plan_zone(
        self, zone: MigratedZone, diff: ZoneDiff, owner: OwnerID | None, sources: Mapping[ObjectKey, str]
    ) -> list[tuple[Plan, str]]:
        """Return the plans that would be carried out, each with its source, and note the obstacles of the others."""
        if diff.result is not None and not diff.result.accepted:
            raise CommandError(f"the Zone {diff.key.name} would not be accepted: {diff.result.message}")
        composed = [item for part in (diff.parts or {}).values() for item in part.record_sets]
        carried_out = []
        plans = await self._plan_records(zone, composed, owner)
        for plan in plans:
            # Records that dns-api added before a rollback have no registry entry, but the snapshot recovers them.
            is_recovered = bool(plan.state.ids) and plan.blocked is None and not plan.is_orphan
            obstacle = zone.obstacles.get(plan.item.name)
            if is_recovered and obstacle is not None and obstacle.source == sources[plan.key]:
                del zone.obstacles[plan.item.name]
        for plan in plans:
            if plan.blocked is None:
                carried_out.append((plan, sources.get(plan.key, "")))
            elif not plan.is_orphan:
                zone.obstacles.setdefault(plan.item.name, Obstacle(sources[plan.key], plan.blocked.message))
        for each in diff.record_sets:
            if each.result is not None and not each.result.accepted:
                zone.obstacles.setdefault(
                    zone.hostname_of(each.owner), Obstacle(sources[each.key], each.result.message)
                )
        return carried_out

    async def _plan_records(
        self, zone: MigratedZone, composed: Sequence[UnitRecordSet], owner: OwnerID | None
    ) -> list[Plan]:
        # A provider that leaves conflicting types to its service would learn of them only by writing.
        provider = replace(zone.account.provider, checks_type_conflicts=True)
        listed = zone.listed
        items = await listed.adjust([zone.codec.convert(each, zone.domain) for each in composed])
        planner = Planner(provider, listed.remote, zone.domain, listed.listing)
        tracker = None
        if owner is not None:
            tracking = Tracking(SnapshotMemory(listed.remote.id, owner), items)
            tracker = OwnershipTracker(tracking, listed.ownership, planner)
        states = {item.key: RecordSetState() for item in items}
        plans = await plan_and_review(planner, zone.find_holders(self.namespace, items), states, tracker)
        return list(map(block_registry_entry, plans))

    def _find_unused_options(self, results: Sequence[Result]) -> Iterator[str]:
        for adoption in self.adoptions:
            if not any(fnmatchcase(each.name, adoption.pattern) for each in results):
                yield f"--adopt {adoption.pattern} matches no name"
        for name in sorted(set(self.waived) - {gap.name for _, gap in self._gaps} - {EXISTING_ZONES}):
            yield f"--waive {name} matches no unsupported setting"


async def _find_repeat_tokens(zone: MigratedZone, owner: OwnerID | None, *, has_stayed: bool) -> list[str]:
    """Return what makes the manager import again, if an earlier switch has left a snapshot or the Zone."""
    # A Zone that is created again needs the snapshot's token. One that has stayed needs any new token.
    snapshot = await identify_snapshot(zone.listed.ownership, owner)
    tokens = [snapshot] if snapshot else []
    return [*tokens, f"trial-{format_now()}"] if has_stayed else tokens


def _with_room_to_grow(apps: AppsConfig, generated: SourcePrediction) -> AppsConfig:
    """Raise the limit on hostnames, which external-dns does not have, if a namespace is anywhere near it."""
    record_sets = Counter(key.namespace for key in generated.record_sets)
    return replace(apps, max_hostnames=max(apps.max_hostnames, 2 * max(record_sets.values(), default=0)))


def _choose_name(instance: Instance) -> str:
    """Name an instance after what distinguishes its Deployment, or else after its provider."""
    own = instance.deployment.name.replace("external-dns", "") if instance.deployment else ""
    words = re.findall("[a-z0-9]+", own) or re.findall("[a-z0-9]+", instance.flags.get("provider"))
    return "-".join(words)[:_MAX_NAME_CHARS].rstrip("-") if instance.deployment else "main"


def _find_cluster_uid(namespaces: Sequence[Manifest]) -> str:
    for each in namespaces:
        if each["metadata"]["name"] == _CLUSTER_NAMESPACE:
            return str(each["metadata"]["uid"])
    raise CommandError(
        f"the owner ID is derived from the namespace {_CLUSTER_NAMESPACE}, which the cluster does not list",
        "use credentials that may list all namespaces",
    )


@contextmanager
def _naming_instance(settings: Settings) -> Iterator[None]:
    """Say which instance an error concerns, and how to reach its provider."""
    try:
        yield
    except SettingError as error:
        raise SettingError(settings.instance.describe(error)) from error
    except ProviderError as error:
        provider = settings.flags.get("provider")
        fix = "check your credentials"
        if role_arn := settings.flags.get("aws-assume-role"):
            fix = f"use credentials for the account of {role_arn}, or ones that may assume it"
        elif provider == WEBHOOK:
            fix = f"forward the port of {_webhook_url(settings)} to its webhook"
        elif settings.provider == WEBHOOK:
            command = f"external-dns --webhook-server --source=fake --policy=sync --provider={provider}"
            fix = f"run `{command}` on this machine, with the instance's credentials and provider flags"
        message = f"cannot read the zones: {error.message.removesuffix('.')}; {fix}"
        raise SettingError(settings.instance.describe(message)) from error


def _webhook_url(settings: Settings) -> str:
    return settings.flags.get("webhook-provider-url", DEFAULT_URL) if settings.provider == WEBHOOK else ""


def _check_own_address(settings: Settings, others: Sequence[Settings]) -> None:
    """Refuse to read one forwarded port in the place of the sidecars of two pods."""
    url = _webhook_url(settings)
    taken = {urlsplit(each).port for each in map(_webhook_url, others) if is_loopback(each)}
    if is_loopback(url) and urlsplit(url).port in taken:
        flag = f"-- {settings.instance.deployment} --webhook-provider-url=URL"
        raise SettingError(f"another instance is also read at {url}; forward a second port, and append `{flag}`")


def open_account(provider: str, flags: ExternalDnsFlags, namespace: str) -> AbstractAsyncContextManager[Account]:
    """Open a provider with the user's credentials. Raises CommandError if its libraries are not installed."""
    try:
        module = import_module(f"controllers.providers.{provider}.account")
    except ModuleNotFoundError as error:
        raise CommandError(missing_extra_message("This migration", provider)) from error
    account: AbstractAsyncContextManager[Account] = module.open_account(flags, namespace)
    return account


def _validate_settings(settings: Settings, domain: str) -> None:
    """Apply the rules of admission, which does not run when the chart is first installed."""
    sources = {"select": settings.build_selectors(settings.sources), **settings.build_zone_settings(domain)}
    for error in validate_sources(Field("sources", sources), require_selector):
        raise SettingError(f"a Zone cannot have its filters: {error}; append `--` and simpler ones")


def _apply_rejections(zones: Mapping[str, MigratedZone], generated: SourcePrediction) -> None:
    """Note why hostnames are not published, and drop the RecordSets that the core sets aside after a provider conflict."""
    for zone in zones.values():
        for key in zone.displaced:
            generated.record_sets.pop(key, None)
    for each in generated.unpublished:
        if each.reason in _FILTERED:
            continue
        suffixes = set(domain_suffixes(each.hostname))
        affected = (
            [zones[each.zone.name]] if each.zone else [zone for zone in zones.values() if zone.domain in suffixes]
        )
        if not affected:
            generated.outside.add(each.hostname)
        for zone in affected:
            zone.obstacles.setdefault(each.hostname, Obstacle(each.source, each.message))


def _find_causes(settings: Settings, workloads: Workloads) -> Iterator[Gap]:
    """Yield the settings that the values only approximate. That matters only in a zone whose records would differ."""
    if settings.instance.deployment is None and not settings.annotation_prefixes:
        return  # Both depend on the version, of which flags alone say nothing.
    if objects := list(workloads.find_with_other_prefix(settings.annotation_prefixes)):
        problem = f"dns-api also applies the annotations of {format_list(objects, MAX_LISTED)}"
        yield Gap("annotation-prefix", problem, "reading only one annotation prefix")
    if settings.flags.get_all("default-targets"):
        yield Gap("default-targets", _DEFAULT_TARGETS)


def _find_split_by_prefix(all_settings: Sequence[Settings]) -> Iterator[tuple[Instance, Gap]]:
    """Find instances that were given a prefix of their own. Each Zone would get the later objects of all."""
    known = [each.annotation_prefixes for each in all_settings if each.annotation_prefixes & set(PREFIXES)]
    for each in all_settings:
        if each.flags.get("annotation-prefix") in PREFIXES and any(map(each.annotation_prefixes.isdisjoint, known)):
            yield each.instance, Gap("annotation-prefix", "its Zones would also get the objects with the other prefix")


def _describe_release(release: Release, generated: SourcePrediction) -> Iterator[str]:
    if generated.outside:
        yield f"no migrated zone contains {format_list(sorted(generated.outside), MAX_LISTED)}"
    yield "dns-api does not discover new zones; add each to `zones` in the values"
    yield _describe_open_grants([zone for entry in release.entries for zone in entry.zones])
    if trusted := sorted(release.apps.istio_namespaces):
        yield (
            f"Services in {', '.join(trusted)} can supply the address of any Istio Gateway; "
            "remove the namespaces of tenants from endpoint.istioNamespaces"
        )
    if nodes := release.apps.nodes:
        yield (
            "a Node keeps its name while it is cordoned or being drained, a private zone gets its internal address, "
            f"and its hostname annotation can publish unused names below {nodes.domain}"
        )
    for entry in release.entries:
        for writer in entry.zones[0].writers:
            yield from map(writer.instance.describe, _describe_entry(release, entry))


def _describe_open_grants(zones: Sequence[MigratedZone]) -> str:
    rights = dict.fromkeys(
        f"{format_list(each.namespaces, MAX_LISTED) or 'every namespace'} publish {', '.join(each.open_types)}"
        for each in zones
    )
    return (
        f"the open grant in allowedRecordSets lets {' or '.join(rights)} at any unused name that external-dns could "
        "use, even an apex or a wildcard; to narrow it, edit its namespaces, pattern or types. A new delegation, or a "
        "new weighted name that other clusters or namespaces share, needs a grant that lists it, "
        f"such as {_WEIGHTED_GRANT}"
    )


def _describe_entry(release: Release, entry: Entry) -> Iterator[str]:
    owner = release.cluster_owner(entry)
    if entry.settings.provider == "rfc2136":
        yield "ownership tracking is off, because anyone could list the names; a rebuild without a backup needs adoption"
    elif release.owner(entry) is None:
        yield f"ownership tracking is off; if the service stores TXT values of 3,500 octets, set ownerID to {owner}"
    else:
        yield f"the owner ID {owner} is for this cluster only; generate the values of each cluster separately"
    if domains := [each.domain for each in entry.zones if each.repeat_tokens]:
        yield (
            f"dns-api has managed {format_list(domains, MAX_LISTED)} before; "
            "these values import the registry again, so stop external-dns before you apply them"
        )
    if entry.settings.flags.get_all("default-targets"):
        yield f"--default-targets can differ for later objects: {_DEFAULT_TARGETS}"
    if any(each.retains_records for each in entry.zones[0].writers):
        yield "--policy deletes no records, so the values set recordDeletionPolicy: Retain"
    if entry.account.preparation:
        yield f"before the switch, {entry.account.preparation}"
