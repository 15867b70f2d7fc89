"""Lookup of Zones and their records, with owner and status."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import cached_property
from itertools import chain
from typing import TYPE_CHECKING, Any, Final, override

from controllers.api.condition import AdvisoryType, ConditionStatus, ConditionType, Reason, is_blocked
from controllers.api.derived import (
    CHILD_DS,
    DELEGATION,
    INCLUDED,
    Derivation,
    find_derivation,
    has_endpoint_label,
    possible_tenants,
)
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS, OWNER_NAME_LABEL, source_endpoint
from controllers.api.group import DESCRIPTION, FALLBACK_ANNOTATION, HOSTED_ZONES, ZONE_UNITS, ZONES
from controllers.api.managed_by import find_tool
from controllers.api.meta import as_mapping
from controllers.api.observed import Observed, read_observed
from controllers.api.proxy import ProxyDecision, declare_proxy, is_proxied, read_proxy_decision
from controllers.api.reverse import PTR_ANNOTATION, PtrChoice
from controllers.api.update_key import DYNAMIC_LABEL, KEY_ANNOTATION, UPDATE_KEYS, parse_update_key
from controllers.api.zone import BlockCause, describe_read_only
from controllers.api.zone_sources import format_source
from dns_api.operations.input.routing import format_health, format_routing, weighted_values
from dns_api.operations.input.values import (
    AUTO_TTL,
    REVERSE_SUFFIXES,
    InputError,
    parse_domain,
    parse_name,
    parse_zone_key,
)
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.notices import warn
from dns_api.operations.output.ordering import name_order
from dns_api.operations.read.conditions import find_unmentioned_block, is_current, is_waiting_fallback
from dns_api.operations.read.held import is_held_deletion, list_held_deletions
from dns_api.operations.read.manifests import in_list_order, zone_ref_key
from dns_api.operations.read.objects import (
    SharedZone,
    StoredConditions,
    StoredZone,
    at_active_place,
    parse_conditions,
    parse_each,
    parse_meta,
    select_active_units,
)
from dns_api.operations.read.reader import CachingReader, Reader, is_partial
from dns_api.operations.read.selection import EVERYTHING, Selection, named, units_of, with_domain
from lib.kube.client import Client
from lib.kube.errors import Forbidden, ResourceNotServed
from lib.kube.objects import Manifest, ObjectKey, ObjectMeta
from lib.zonemodel.classless import classless_name
from lib.zonemodel.name import Fqdn, OwnerName, is_at_or_below, owner_fqdn, relative_to, validate_owner_name
from lib.zonemodel.records import RecordBodies, RecordType, encode_bodies
from lib.zonemodel.records.rdata import format_rdata

if TYPE_CHECKING:
    from controllers.api.record_set import RecordSet

DISABLED_MARK: Final = " (disabled)"
DELETION_HELD: Final = "DeletionHeld"


class ObjectStatus(StrEnum):
    """The status of a Zone or RecordSet, in one word."""

    LIVE = "Live"
    """Accepted and Programmed are true."""
    PENDING = "Pending"
    """The manager has not reported on the current generation."""
    NOT_LIVE = "NotLive"
    """Accepted or Programmed is not true. Users see the reason of that condition instead of this word."""
    DELETING = "Deleting"
    DISABLED = "Disabled"
    FALLBACK = "Fallback"
    """The RecordSet takes over when a source gives up its name."""
    NEEDS_CONFIRMATION = "NeedsConfirmation"
    SHARED = "Shared"
    """The object is another team's Zone, whose status the user cannot read."""


@dataclass(frozen=True, slots=True)
class Owner:
    """What manages an object. A source reverts edits immediately, so they cannot be forced."""

    name: str
    hint: str
    is_source: bool = False
    cli_hint: str = ""
    """Replaces `hint` on the command line."""

    def require_editable(self, subject: str, force: bool) -> None:
        if self.is_source or not force:
            override = "" if self.is_source else ", or override it with --force"
            raise CommandError(
                f"{subject} is managed by {self.name}", self.hint, cli_fix=f"{self.cli_hint or self.hint}{override}"
            )


@dataclass(frozen=True)
class StoredRecordSet:
    """A RecordSet's manifest, whose parts are parsed when they are first read.

    A command reads every RecordSet of a zone, and needs little of most. Parsing all 3,000 of a large zone would add a
    seventh to the CPU time of `record add`. Each part is also parsed alone, so that a RecordSet that has bypassed
    admission still has a status and an owner, and can be listed and deleted.
    """

    manifest: Mapping[str, Any]

    @cached_property
    def parsed(self) -> RecordSet:
        """The whole RecordSet, as the controllers read it. Raises ValueError if it is malformed."""
        from controllers.api.record_set import parse_record_set  # Slow to import, and few commands need it.

        return parse_record_set(self.manifest)

    @cached_property
    def meta(self) -> ObjectMeta:
        return parse_meta(self.manifest)

    @cached_property
    def conditions(self) -> StoredConditions:
        return parse_conditions(self.manifest)

    @property
    def key(self) -> ObjectKey:
        return ObjectKey.parse(self.manifest)

    @property
    def zone_key(self) -> ObjectKey:
        return ObjectKey(*zone_ref_key(self.manifest))

    @property
    def name(self) -> OwnerName:
        return OwnerName(self.manifest["spec"]["name"])

    @property
    def type(self) -> RecordType:
        return RecordType(self.manifest["spec"]["type"])

    @property
    def disabled(self) -> bool:
        return _is_disabled(self.manifest)

    @cached_property
    def _summary(self) -> tuple[ObjectStatus, str]:
        return _summarize(self.manifest, self.conditions)

    @property
    def status(self) -> ObjectStatus:
        return self._summary[0]

    @property
    def reason(self) -> str:
        """Why the status is NOT_LIVE. It is empty for any other status."""
        return self._summary[1]

    @property
    def status_text(self) -> str:
        """The status as users see it."""
        return DELETION_HELD if self.is_held_deletion else self.reason or self.status.value

    @property
    def is_held_deletion(self) -> bool:
        """Whether the RecordSet is gone, while its records stay until someone confirms or takes back the deletion."""
        return is_held_deletion(self.manifest)

    @property
    def awaits_confirmation(self) -> bool:
        """Whether a safeguard blocks the latest edit or the deletion."""
        accepted = self.conditions.find_current(ConditionType.ACCEPTED)
        return accepted is not None and is_blocked(accepted)

    @property
    def health_reason(self) -> str:
        """The reason of the Healthy condition, unless that is True or the RecordSet has no health check."""
        healthy = self.conditions.find(AdvisoryType.HEALTHY)
        return healthy.reason if healthy is not None and healthy.status is not ConditionStatus.TRUE else ""

    def is_evicted_by(self, zone: StoredZone) -> bool:
        """Return whether the Zone is known to evict the RecordSet, and no failure keeps its records published."""
        if not zone.spec.evictions or self.reason != Reason.NOT_ALLOWED_BY_ZONE:
            return False
        programmed = self.conditions.find(ConditionType.PROGRAMMED)
        if programmed is not None and programmed.is_failure(None):
            return False
        with suppress(ValueError):  # It has bypassed admission.
            tenants = possible_tenants(self.parsed)
            return any(each.namespace in tenants and each.covers(self.name, self.type) for each in zone.spec.evictions)
        return False

    @property
    def is_rejected(self) -> bool:
        """A partial RecordSet is an item of a ZoneUnit, so it is published and keeps its name even if it is frozen."""
        return self.conditions.is_rejected and not is_partial(self.manifest)

    @property
    def is_unpublished(self) -> bool:
        """Whether it is rejected or disabled."""
        return self.is_rejected or self.disabled

    @property
    def derivation(self) -> Derivation | None:
        """How it was derived, or None if it was not."""
        metadata, spec = self.manifest["metadata"], self.manifest.get("spec") or {}
        if not metadata.get("labels"):
            return None
        is_local = spec.get("zoneRef", {}).get("namespace") in (None, "", metadata.get("namespace"))
        return find_derivation(metadata["labels"], spec.get("type", ""), is_local=is_local)

    @property
    def source_zone(self) -> ObjectKey | None:
        """The Zone that a derived record comes from, if it records one."""
        derivation = self.derivation
        name = derivation.find_source(self.meta.annotations) if derivation else None
        return ObjectKey(self.meta.namespace, name) if name else None

    @property
    def is_included(self) -> bool:
        """Whether it is the copy of a record in the Zone that its own Zone includes."""
        return self.derivation is INCLUDED

    @property
    def is_for_child_zone(self) -> bool:
        """Whether it has the generated NS, glue or DS records of a child Zone."""
        return self.derivation in (DELEGATION, CHILD_DS)

    @property
    def is_for_source(self) -> bool:
        """Whether it is labeled as generated for a source, such as an Ingress."""
        return has_endpoint_label(self.manifest["metadata"].get("labels") or {})

    @property
    def is_overridable(self) -> bool:
        """Whether it is derived at its Zone's request. A record of the Zone's own then takes its place."""
        derivation = self.derivation
        return derivation is not None and derivation.is_stored_with_zone

    @property
    def is_gap_filler(self) -> bool:
        """Whether it is a derived record that any other displaces. See `Derivation.gives_way`."""
        derivation = self.derivation
        return derivation is not None and derivation.gives_way


def describe_source(endpoint: Manifest) -> str:
    """Name the object that an EndpointRecordSet was generated for, or else the EndpointRecordSet."""
    metadata = endpoint["metadata"]
    return format_source(ObjectKey.parse(endpoint), metadata.get("labels", {}), metadata.get("annotations", {}))


def find_owner(obj: Mapping[str, Any], sources: Mapping[ObjectKey, str] | None = None) -> Owner | None:
    """Return None for an object that is edited by hand. `sources` names the source of each EndpointRecordSet."""
    metadata = obj["metadata"]
    if is_partial(obj):
        return Owner(f"namespace {metadata['namespace']}", "ask its team to change or delete the record", True)
    labels, annotations = metadata.get("labels") or {}, metadata.get("annotations") or {}
    if has_endpoint_label(labels):
        key = source_endpoint(labels, annotations)
        return Owner((sources or {}).get(key, f"EndpointRecordSet {key}"), "change that object instead", True)
    if derivation := StoredRecordSet(obj).derivation:
        return Owner(escape_line(derivation.describe_origin(metadata["namespace"], annotations)), derivation.hint, True)
    for each in metadata.get("ownerReferences") or ():
        if each.get("controller"):
            return Owner(f"{each['kind']} {metadata['namespace']}/{each['name']}", "change that object instead", True)
    if DYNAMIC_LABEL in labels:
        name = escape_line(annotations.get(KEY_ANNOTATION, ""))
        return Owner(f"UpdateKey {name}".strip(), "send a dynamic update instead")
    tool = find_tool(metadata)
    return Owner(tool, "change its manifest instead") if tool else None


def summarize_status(obj: Mapping[str, Any]) -> str:
    """Return the status of a Zone or RecordSet as users see it: an ObjectStatus, or why the object is not live."""
    status, reason = _summarize(obj, parse_conditions(obj))
    return reason or status.value


def _summarize(obj: Mapping[str, Any], conditions: StoredConditions) -> tuple[ObjectStatus, str]:
    """Return the status of a Zone or RecordSet and, if that is NOT_LIVE, the reason."""
    if is_partial(obj) and "status" not in obj:
        return ObjectStatus.SHARED, ""
    if obj["metadata"].get("deletionTimestamp"):
        return ObjectStatus.DELETING, ""
    if guard_message(obj) and not find_unmentioned_block(obj):
        return ObjectStatus.NEEDS_CONFIRMATION, ""
    if is_waiting_fallback(obj):
        return ObjectStatus.FALLBACK, ""
    accepted, programmed = conditions.find(ConditionType.ACCEPTED), conditions.find(ConditionType.PROGRAMMED)
    is_waiting = accepted is not None and accepted.reason == Reason.RECONCILING
    if is_waiting and programmed is not None and programmed.reason == Reason.RECONCILE_ERROR:
        return ObjectStatus.NOT_LIVE, programmed.reason  # Accepted waits for the controller that is failing.
    for condition_type in (ConditionType.ACCEPTED, ConditionType.PROGRAMMED):
        condition = conditions.find_current(condition_type)
        if condition is None:
            return ObjectStatus.PENDING, ""
        if condition.status is not ConditionStatus.TRUE:
            return ObjectStatus.NOT_LIVE if condition.reason else ObjectStatus.PENDING, condition.reason
    return ObjectStatus.DISABLED if _is_disabled(obj) else ObjectStatus.LIVE, ""


def _is_disabled(obj: Mapping[str, Any]) -> bool:
    return bool(obj.get("spec", {}).get("disabled"))


def require_writable(zone: StoredZone) -> None:
    """Raise CommandError for a secondary or catalog zone, which does not publish RecordSets."""
    if reason := describe_read_only(
        zone.domain, zone.spec.secondary, is_catalog=bool(zone.spec.catalog), key=str(zone.key)
    ):
        raise CommandError(reason)


def guard_message(zone: Mapping[str, Any]) -> str:
    """Return why a Zone waits for a confirmation, or an empty string if it does not."""
    if "blockedChange" not in (zone.get("status") or {}):
        return ""
    programmed = parse_conditions(zone).find(ConditionType.PROGRAMMED)
    return find_unmentioned_block(zone) or (programmed.message if programmed else "")


def has_frozen_names(zone: Mapping[str, Any]) -> bool:
    """Return whether a Zone waits for the confirmation to delete the names that its source settings leave out."""
    blocked = (zone.get("status") or {}).get("blockedChange") or {}
    return bool(blocked.get("cause") == BlockCause.FROZEN_NAMES)


def blocks_record_changes(zone: Mapping[str, Any]) -> bool:
    """Return whether changes to a Zone's RecordSets may be waiting for a confirmation."""
    return bool(guard_message(zone)) and not has_frozen_names(zone)


@dataclass(frozen=True)
class Record(StoredRecordSet):
    """A RecordSet in the zone `domain`."""

    manifest: Manifest
    domain: Fqdn
    owner: Owner | None = None
    has_live_hostname: bool = False
    """Whether it was generated for a source, which reports the hostname as live."""
    has_revoked_key: bool = False
    """Whether a dynamic update wrote it, but no key can change it any more."""

    @override
    def __str__(self) -> str:
        return f"{self.fqdn} {self.type}"

    @property
    def provider_name(self) -> str:
        """The provider in whose terms the RecordSet is written. The zone may have moved to another."""
        return str(self.manifest["spec"]["provider"]["name"])

    @property
    def options(self) -> Mapping[str, Any]:
        """`spec.options`, whose shape the provider defines."""
        return self.manifest["spec"].get("options") or {}

    @property
    def adoption(self) -> Mapping[str, Any] | None:
        """`spec.adoption`, whose shape the provider defines."""
        adoption: Mapping[str, Any] | None = self.manifest["spec"].get("adoption")
        return adoption

    @property
    def fqdn(self) -> Fqdn:
        return owner_fqdn(self.name, self.domain)

    @property
    def ttl(self) -> int | None:
        return int(self.manifest["spec"].get("ttl", 0)) or None

    @property
    def has_automatic_ttl(self) -> bool:
        return self.options.get("ttl") == "Auto"

    @property
    def ttl_text(self) -> str:
        """The TTL as users see it: seconds, `auto`, or `-` for an alias that has the TTL of its target."""
        return AUTO_TTL if self.has_automatic_ttl or self.is_proxied else str(self.ttl or "-")

    @property
    def is_proxied(self) -> bool:
        return is_proxied(self.options, self.proxy_decision)

    @property
    def proxy_decision(self) -> ProxyDecision | None:
        """The proxy setting that the provider has chosen, because `spec.options` has none."""
        return read_proxy_decision(self._provider_data)

    @property
    def observed(self) -> Observed:
        return read_observed(self._provider_data)

    @property
    def _provider_data(self) -> Mapping[str, Any]:
        return as_mapping(as_mapping(as_mapping(self.manifest.get("status")).get("provider")).get("data"))

    def with_declared_proxy(self) -> Record:
        """Return a record that stays proxied if it is created again, without the status that has the decision."""
        if self.proxy_decision is None or not self.is_proxied:
            return self
        return replace(self, manifest={**self.manifest, "spec": declare_proxy(self.manifest["spec"])})

    @property
    def marks(self) -> str:
        """The text that follows each value in a plan, if the record is proxied or disabled."""
        return (" (proxied)" if self.is_proxied else "") + (DISABLED_MARK if self.disabled else "")

    @property
    def is_equal_request(self) -> bool:
        """Whether it waits for a name whose holder publishes what it asks for. That needs no fix."""
        return self.has_live_hostname and self.reason == Reason.RECORD_SET_CONFLICT

    def with_disabled(self, disabled: bool) -> Record:
        """Return the record in another state."""
        if disabled == self.disabled:
            return self
        # Disabling deletes the records at the provider, so nothing is left to adopt when they are enabled again.
        spec = {name: value for name, value in self.manifest["spec"].items() if name not in ("disabled", "adoption")}
        return replace(self, manifest={**self.manifest, "spec": spec | {"disabled": True} if disabled else spec})

    @property
    def alias(self) -> str:
        return str(self.options.get("alias", {}).get("dnsName", ""))

    @property
    def comment(self) -> str:
        """The local comment, or else the comment that is published at the provider."""
        local = (self.manifest["metadata"].get("annotations") or {}).get(DESCRIPTION)
        return str(local or self.options.get("comment") or "")

    def with_comment(self, text: str) -> Record:
        """Return the record with another local comment. Empty text removes it, and so does the published comment."""
        if text == self.options.get("comment"):
            return self.with_annotation(DESCRIPTION, "")
        return self if text == self.comment else self.with_annotation(DESCRIPTION, text)

    @property
    def ptr_choice(self) -> str:
        """The value of a PtrChoice, unless the annotation is invalid."""
        return str((self.manifest["metadata"].get("annotations") or {}).get(PTR_ANNOTATION, PtrChoice.AUTO))

    def with_ptr_choice(self, choice: str) -> Record:
        if choice == self.ptr_choice:
            return self
        return self.with_annotation(PTR_ANNOTATION, "" if choice == PtrChoice.AUTO else str(choice))

    @property
    def is_fallback(self) -> bool:
        """Whether it is meant to wait while a source publishes its name."""
        return self.meta.annotations.get(FALLBACK_ANNOTATION) == "true"

    def as_fallback(self) -> Record:
        return self.with_annotation(FALLBACK_ANNOTATION, "true")

    def with_annotation(self, name: str, text: str) -> Record:
        annotations = {**(self.manifest["metadata"].get("annotations") or {}), name: text}
        if not text:
            del annotations[name]
        metadata = {**self.manifest["metadata"], "annotations": annotations}
        return replace(self, manifest={**self.manifest, "metadata": metadata})

    @cached_property
    def rdatas(self) -> tuple[bytes, ...]:
        """The records in wire format. Empty for an alias or an invalid body."""
        with suppress(ValueError):
            return encode_bodies(RecordBodies.model_validate(self.manifest["spec"]), self.type)
        return ()

    @cached_property
    def values(self) -> tuple[str, ...]:
        """The records in presentation format, which `parse_value` accepts."""
        return tuple(format_rdata(self.type.code, each) for each in self.rdatas)

    def format_lines(self) -> list[str]:
        """Return one line per record, in the style of a zone file."""
        values = (*self.answer_lines, *self.routing_lines)
        return [f"{self.fqdn} {self.ttl_text} {self.type} {value}{self.marks}" for value in values]

    @property
    def answer_lines(self) -> tuple[str, ...]:
        """The values or the alias, except the values that `routing_lines` shows with their weight."""
        if self.values:
            weighted = weighted_values(self.manifest["spec"])
            return tuple(each for each in self.values if each.removesuffix(".") not in weighted)
        # A routing policy whose members are all aliases has no alias of its own.
        return () if self.routing_lines and not self.alias else (f"alias {self.alias}",)

    @cached_property
    def routing_lines(self) -> tuple[str, ...]:
        return tuple(format_routing(self.manifest["spec"]))

    @property
    def health_lines(self) -> tuple[str, ...]:
        return tuple(format_health(self.manifest))


async def forget_revoked_keys(client: Client, records: Sequence[Record]) -> Sequence[Record]:
    """Remove the owner of each record that a dynamic update wrote, but that no key can change any more.

    After `key delete`, they are ordinary records. They keep their label until someone edits them, so that a
    replacement key takes them up again.
    """
    by_namespace: dict[str, list[Record]] = defaultdict(list)
    for each in records:
        if each.owner and not each.owner.is_source and DYNAMIC_LABEL in each.meta.labels:
            by_namespace[each.key.namespace].append(each)
    revoked = set()
    for namespace, dynamic in by_namespace.items():
        try:
            keys = parse_each(parse_update_key, (await client.list(UPDATE_KEYS, namespace=namespace)).items)
        except Forbidden, ResourceNotServed:
            continue
        for record in dynamic:
            own = (key.spec for key in keys if key.spec.zone_ref.resolve_key(namespace) == record.zone_key)
            if not any(spec.allows(record.name, record.manifest["spec"]["type"]) for spec in own):
                revoked.add(record.key)
    if not revoked:
        return records
    return [replace(each, owner=None, has_revoked_key=True) if each.key in revoked else each for each in records]


async def list_records(
    client: Client, zones: Sequence[StoredZone], namespace: str, listed: Sequence[Manifest] | None = None
) -> list[Record]:
    """Return the records of `zones` that the user can read, in DNS order. `namespace` is the user's own.

    The records of a held deletion are still served, so they are included, as terminating ones.
    """
    domains = {zone.key: zone.domain for zone in zones}
    members = await Reader(client, namespace).list_record_sets(list(domains)) if listed is None else listed
    if held := await list_held_deletions(Reader(client, namespace), zones):
        existing = set(map(ObjectKey.parse, members))
        members = [*members, *(each for each in held if ObjectKey.parse(each) not in existing)]
    endpoints = await _list_source_endpoints(Reader(client, namespace), members)
    sources = {ObjectKey.parse(each): describe_source(each) for each in endpoints}
    live = set(chain.from_iterable(map(_record_sets_of_live_hostnames, endpoints)))
    records = [
        Record(each, domains[ObjectKey(*zone_ref_key(each))], find_owner(each, sources), ObjectKey.parse(each) in live)
        for each in members
    ]
    return sorted(await forget_revoked_keys(client, records), key=lambda each: (name_order(each.fqdn), each.type))


def group_by_zone(records: Iterable[Record]) -> defaultdict[ObjectKey, list[Record]]:
    members = defaultdict(list)
    for record in records:
        members[record.zone_key].append(record)
    return members


async def find_live_requests(reader: Reader, record_sets: Sequence[Manifest]) -> set[ObjectKey]:
    """Return the RecordSets whose source reports the hostname as live, among the sources of `record_sets`."""
    endpoints = (each for each in await _list_source_endpoints(reader, record_sets) if is_current(each, {}))
    return set(chain.from_iterable(map(_record_sets_of_live_hostnames, endpoints)))


async def _list_source_endpoints(reader: Reader, record_sets: Sequence[Manifest]) -> Sequence[Manifest]:
    generated = (each["metadata"] for each in record_sets if OWNER_NAME_LABEL in each["metadata"].get("labels", {}))
    if names := {source_endpoint(each["labels"], each.get("annotations") or {}).name for each in generated}:
        with suppress(Forbidden, ResourceNotServed):
            return await reader.list_visible(ENDPOINT_RECORD_SETS, where=named(names))
    return []


def _record_sets_of_live_hostnames(endpoint: Manifest) -> Iterator[ObjectKey]:
    status = endpoint.get("status") or {}
    if status.get("observedGeneration") != endpoint["metadata"].get("generation"):
        return  # The status describes the hostnames before the latest change.
    for hostname in status.get("hostnames", ()):
        if hostname.get("publication", {}).get("state") == ObjectStatus.LIVE:
            yield from (ObjectKey(**each["ref"]) for each in hostname.get("recordSets", ()))


def _is_called(zone: StoredZone, text: str) -> bool:
    return bool(zone.meta.name == text or zone.domain == parse_domain(text))


def _report_other_views(zone: StoredZone, text: str, others: Sequence[str], *, destructive: bool) -> None:
    if destructive:
        names = ", ".join([str(zone.key), *others])
        raise InputError("zone", f"{text} has several views; specify one of {names} as the zone")
    warn(f"using the view {text}; for another view of this domain, name it: {', '.join(others)}")


def choose_zone(
    zones: Sequence[StoredZone], text: str, namespace: str, *, destructive: bool = False
) -> StoredZone | None:
    """Return the Zone that a user means by NAMESPACE/NAME, a name, a domain or a network, or None if none matches.

    Every command names a zone by this rule. A Zone in `namespace` is preferred, and a name wins over a domain.
    If that name is also the domain of other views, the choice is reported, or refused for a `destructive` command.

    Raises:
        InputError: Several Zones match.
    """
    if key := parse_zone_key(text):
        return _choose_qualified(zones, key, destructive=destructive)
    matches = _prefer_own([each for each in zones if _is_called(each, text)], namespace)
    if not matches:
        return None
    zone = _choose(_prefer_named(matches, text), namespace)
    if others := [each.meta.name for each in matches if each is not zone]:
        _report_other_views(zone, text, others, destructive=destructive)
    return zone


def _choose_qualified(zones: Sequence[StoredZone], key: ObjectKey, *, destructive: bool) -> StoredZone | None:
    """Return the Zone with exactly this key, or else the one of that namespace whose domain is `key.name`."""
    for zone in zones:
        if zone.key == key:
            return zone
    in_namespace = [each for each in zones if each.meta.namespace == key.namespace]
    return choose_zone(in_namespace, key.name, key.namespace, destructive=destructive)


def _prefer_named(matches: list[StoredZone], text: str) -> list[StoredZone]:
    # Among several namespaces, a tenant could otherwise attract edits by naming its Zone after another's domain.
    if len({each.meta.namespace for each in matches}) > 1:
        return matches
    return [each for each in matches if each.meta.name == text] or matches


async def get_zone(
    client: Client, text: str, namespace: str, *, partial: bool = False, destructive: bool = False
) -> StoredZone:
    """Find a Zone as `choose_zone` does. With `partial`, the user need not be allowed to read it. Raises CommandError."""
    reader, key = CachingReader(client, namespace), parse_zone_key(text)
    if key is None:
        zones = await reader.list_zones(*_select_called(text))
    else:
        try:
            lists = [await reader.list_objects(ZONES, key.namespace, each) for each in _select_called(key.name)]
            zones = parse_each(StoredZone.parse, in_list_order(chain.from_iterable(lists)))
        except Forbidden:
            key = key._replace(name=parse_name(key.name))
            text, zones = str(key), [await reader.read_zone(key)]
    zone = choose_zone(zones, text, namespace, destructive=destructive)
    if zone is None:
        subject = key.name if key else text
        hint = await _access_hint(client)
        raise InputError("zone", f"no Zones match {subject}", hint.strip(), cli_fix=f"see `dns-api zone list`{hint}")
    if isinstance(zone, SharedZone) and not partial:
        raise zone.unreadable_error()
    return zone


def _select_called(text: str) -> list[Selection]:
    """Select the Zones that `_is_called` accepts. Text that is not a domain is left for it to reject."""
    with suppress(InputError):
        return [with_domain([parse_domain(text)]), named([text])]
    return [EVERYTHING]


async def _access_hint(client: Client) -> str:
    if await Reader(client, "").can_list_all(ZONES):
        return ""
    return "\n  you cannot list all Zones; specify another team's zone as NAMESPACE/NAME"


async def infer_zone(reader: Reader, text: str, kind: RecordType | None = None) -> StoredZone:
    """Find the only Zone with the longest domain that contains a name or address. Raises InputError."""
    zones = await infer_zones(reader, text, kind)
    return _choose(zones, reader.namespace)


async def infer_zones(reader: Reader, text: str, kind: RecordType | None = None) -> list[StoredZone]:
    """Find the Zones with the longest domain that contains a name or address, preferring the user's namespace."""
    name, namespace = parse_name(text), reader.namespace
    zones = await reader.list_zones_above([name])
    if name.endswith(".in-addr.arpa"):  # An RFC 2317 zone is beside the reverse name, not above it.
        siblings = await reader.list_zones_below([name.partition(".")[2]])
        zones += [each for each in siblings if each.domain != name]
    zones = [each for each in zones if _contains(each.domain, text, kind)]
    # Another tenant must not be able to attract records by declaring a Zone that is refused.
    zones = [each for each in zones if each.meta.namespace == namespace or not is_refused(each)] or zones
    domains = [each.domain for each in zones]
    if not domains:
        argument = "NETWORK/PREFIX" if name.endswith(REVERSE_SUFFIXES) else "DOMAIN"
        scope = f" -n {namespace}" if namespace not in ("", "default") else ""
        hint = f"give the full name, set --zone, or run `dns-api zone create {argument}{scope}`"
        raise InputError("name", f"no Zone contains {name}", cli_fix=f"{hint}{await _access_hint(reader.client)}")
    return _prefer_own([each for each in zones if each.domain == max(domains, key=len)], namespace)


def _prefer_own(zones: list[StoredZone], namespace: str) -> list[StoredZone]:
    return [each for each in zones if each.meta.namespace == namespace] or zones


def _contains(domain: str, text: str, kind: RecordType | None) -> bool:
    # An address has its PTR record in an RFC 2317 zone, but the CNAME that leads there belongs in the parent.
    is_classless = kind != "CNAME" and classless_name(text, domain) is not None
    return is_classless or is_at_or_below(parse_name(text), domain)


def is_refused(zone: StoredZone) -> bool:
    accepted = zone.condition(ConditionType.ACCEPTED)
    return accepted is not None and accepted.status is ConditionStatus.FALSE and not zone.status.name_servers


def _choose(zones: list[StoredZone], namespace: str) -> StoredZone:
    zones = _prefer_own(zones, namespace)
    if len(zones) > 1:
        names = ", ".join(format_keys([each.key for each in zones], namespace))
        raise InputError("zone", f"several Zones match; specify one of {names} as the zone")
    return zones[0]


def format_keys(keys: Sequence[ObjectKey], own_namespace: str = "default") -> list[str]:
    """Name objects for a message. Someone who has never left the default namespace need not learn about namespaces."""
    is_single = {own_namespace, *(each.namespace for each in keys)} == {"default"}
    return [each.name if is_single else str(each) for each in keys]


def short_name(key: ObjectKey) -> str:
    """Name an object in a sentence. A command needs the whole key, because its reader may be in another namespace."""
    return format_keys([key])[0]


def record_namespace(selected: str | None, of_context: str, zone: StoredZone) -> str:
    """Return the namespace for a new RecordSet."""
    return selected or (zone.meta.namespace if of_context == "default" and zone.is_readable else of_context)


def relative_name(text: str, zone: StoredZone) -> OwnerName:
    """Convert a full name, a relative name or an address to a RecordSet's `spec.name`. Raises InputError."""
    domain = zone.domain
    name = classless_name(text, domain) or parse_name(text)
    owner = relative_to(Fqdn(name), domain)
    if owner is None and (text.strip().endswith(".") or name.endswith(REVERSE_SUFFIXES)):
        raise InputError("name", f"{name} is outside the zone {domain}; choose another name or zone")
    if error := validate_owner_name(owner or name):
        raise InputError("name", f"the name {text!r} {error}")
    return owner or OwnerName(name)


def dnssec_status(zone: Mapping[str, Any]) -> dict[str, Any]:
    """Return a Zone's DNSSEC status, which is empty unless it is a signed hosted zone."""
    data = zone.get("status", {}).get("provider", {}).get("data", {})
    return (
        dict(data.get("dnssec", {})) if at_active_place(zone)["spec"]["provider"]["name"] == HOSTED_ZONES.group else {}
    )


async def list_units(client: Client, zone: ObjectKey) -> list[Manifest]:
    """Return the ZoneUnits of a Zone's active place. Raises KubeError."""
    listed = await Reader(client, zone.namespace).list_objects(ZONE_UNITS, zone.namespace, units_of([zone]))
    return select_active_units([unit for unit in listed if unit["spec"]["zone"]["ref"] == zone._asdict()])


def describe_delegation(zone: StoredZone) -> str:
    """Return the message of a Zone's Delegated condition. It is empty if the zone has no parent Zone."""
    delegated = zone.condition(AdvisoryType.DELEGATED)
    return escape_line(delegated.message) if delegated else ""
