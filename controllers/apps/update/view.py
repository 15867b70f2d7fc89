"""A zone's records as one namespace can read and change them."""

import hashlib
import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property, lru_cache
from typing import Final, NamedTuple

import dns.name
import dns.rdata
import dns.rrset
from dns.rdatatype import RdataType
from pydantic import TypeAdapter

from controllers.api.condition import ConditionResult, ConditionStatus
from controllers.api.derived import gives_way
from controllers.api.group import HOSTED_ZONES
from controllers.api.record_set import RecordSet, RecordSetSpec, is_active
from controllers.api.traits import traits_of
from controllers.api.update_key import (
    ADOPTED_ANNOTATION,
    DYNAMIC_LABEL,
    KEY_ANNOTATION,
    UNDO_ANNOTATION,
    VALUES_ANNOTATION,
    UpdateKey,
)
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.apps.update.message import RejectedError
from controllers.apps.update.notes import read_notes
from controllers.apps.update.plan import EMPTY, Changes, Content, RRsetKey, Value, type_name
from lib.kube.client import Client
from lib.kube.informer import Informer, ObjectCache
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.hosted_zone import SOA, HostedZoneSpec, NameServer
from lib.zonemodel.name import APEX, Fqdn, ancestors, relative_to
from lib.zonemodel.records import encode_bodies
from lib.zonemodel.records.rdata import canonical_rdata, parse_rdata

SCOPE_INDEX: Final = "update/scope"
ZONE_INDEX: Final = "update/zone"
NAME_INDEX: Final = "update/name"
UNFINISHED_INDEX: Final = "update/unfinished"
_ALL_PLACES_INDEX: Final = "update/all-places"
_USAGE_INDEX: Final = "update/usage"
_REDIRECTING_TYPES: Final = (RdataType.NS, RdataType.DNAME)
_ORIGINS: Final = TypeAdapter(dict[str, tuple[str, int]])

type Preview = Callable[[ObjectKey, Sequence[RecordSet]], tuple[ConditionStatus, str] | None]


@dataclass(frozen=True, slots=True)
class UpdateContext:
    """The gateway's dependencies. `preview` returns why the core controller would not accept changed RecordSets."""

    client: Client
    zones: Informer[Zone]
    record_sets: Informer[RecordSet]
    zone_units: ObjectCache[ZoneUnit]
    all_units: ObjectCache[ZoneUnit]
    namespaces: Informer[ObjectMeta]
    evaluate_grant: Callable[[Zone, Mapping[str, str], str, str], ConditionResult]
    has_grant: Callable[[Zone, Mapping[str, str]], bool]
    preview: Preview
    own_namespace: str


class Scope(NamedTuple):
    """One namespace's share of a zone. Its keys share RecordSets, and its updates are serialized."""

    namespace: str
    zone: ObjectKey

    @classmethod
    def of(cls, obj: RecordSet | UpdateKey) -> Scope:
        return cls(obj.meta.namespace, obj.spec.zone_ref.resolve_key(obj.meta.namespace))


def digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()[:16]


def object_name(zone: ObjectKey, name: str, record_type: str) -> str:
    """Return the name of a dynamic RecordSet. It gets a numeric suffix while a predecessor is terminating."""
    readable = re.sub("[^a-z0-9]+", "-", f"{name[:28]}-{record_type.lower()}").strip("-")
    return f"{readable}-{digest(f'{zone} {name} {record_type}'.encode())}"


def dynamic_scopes(claim: RecordSet | None) -> tuple[Scope, ...]:
    """Return the scope of a RecordSet if the gateway created or adopted it. A copy with the same label does not qualify."""
    if claim is None or DYNAMIC_LABEL not in claim.meta.labels:
        return ()
    scope = Scope.of(claim)
    if claim.meta.annotations.get(ADOPTED_ANNOTATION) == claim.meta.name:
        return (scope,)
    return (scope,) if claim.meta.name.startswith(object_name(scope.zone, claim.spec.name, claim.spec.type)) else ()


def read_origins(claim: RecordSet) -> Mapping[str, tuple[str, int]]:
    """Return the UpdateKey and expiry time of each record, by the digest of its canonical rdata."""
    try:
        return _ORIGINS.validate_json(claim.meta.annotations.get(VALUES_ANNOTATION, "{}"))
    except ValueError:
        return {}


def is_unfinished(claim: RecordSet) -> bool:
    """Return whether a RecordSet has an undo log or a record that expires, so that the gateway must come back to it."""
    return UNDO_ANNOTATION in claim.meta.annotations or any(
        expires_at for _, expires_at in read_origins(claim).values()
    )


def register_indexes(context: UpdateContext) -> None:
    """Add the indexes that let an update read only the names that it changes. Call this before the informers start."""
    record_sets, units = context.record_sets, context.zone_units
    record_sets.add_index(SCOPE_INDEX, dynamic_scopes)
    record_sets.add_index(NAME_INDEX, lambda claim: [(scope, claim.spec.name) for scope in dynamic_scopes(claim)])
    record_sets.add_index(
        UNFINISHED_INDEX, lambda claim: [each for each in dynamic_scopes(claim) if is_unfinished(claim)]
    )
    record_sets.add_index(_USAGE_INDEX, _usage_keys)
    units.add_index(ZONE_INDEX, lambda unit: (unit.spec.zone.ref.key,))
    units.add_index(NAME_INDEX, _unit_names)
    context.all_units.add_index(_ALL_PLACES_INDEX, lambda unit: (unit.spec.zone.ref.key,))


def find_standby_units(context: UpdateContext, zone: Zone) -> list[ZoneUnit]:
    """Return the ZoneUnits of a moving zone's other place, while resolvers may be sent there."""
    if zone.status.move is None or not zone.status.move.uses_both_places:
        return []
    units = context.all_units.by_index(_ALL_PLACES_INDEX, zone.key)
    return [unit for unit in units if context.zone_units.get(unit.key) is None and not unit.deleting]


def _usage_keys(claim: RecordSet) -> Iterator[tuple[Scope, str | None]]:
    """Index a RecordSet with one record under the key that added it, and any other under None."""
    for scope in () if claim.deleting else dynamic_scopes(claim):
        keys = [key for key, _ in read_origins(claim).values()]
        yield scope, keys[0] if len(keys) == 1 else None


def _unit_names(unit: ZoneUnit) -> list[tuple[ObjectKey, str]]:
    zone = unit.spec.zone.ref.key
    return [(zone, item.name) for item in unit.spec.record_sets]


class ZoneView:
    """A lazy snapshot of the caches. The constructor raises RejectedError if the namespace cannot use the zone."""

    def __init__(self, context: UpdateContext, scope: Scope) -> None:
        self._context = context
        self.scope = scope
        zone, namespace = context.zones.get(scope.zone), context.namespaces.get(ObjectKey("", scope.namespace))
        self._labels = namespace.labels if namespace else {}
        self._owns_zone = scope.namespace == scope.zone.namespace
        self.units = context.zone_units.by_index(ZONE_INDEX, scope.zone)
        if (
            zone is None
            or not any(unit.spec.zone.domain_name == zone.spec.domain_name for unit in self.units)
            or not (self._owns_zone or context.has_grant(zone, self._labels))
        ):
            raise RejectedError(f"Zone {scope.zone} is missing, is not accepted or has no grant for this namespace.")
        if reason := zone.spec.read_only_reason:
            raise RejectedError(f"Dynamic updates are refused, because {reason}.")
        self.zone = zone
        self.standby_units = find_standby_units(context, zone)
        self.is_hosted = self.units[0].spec.provider.name == HOSTED_ZONES.group
        self.confirms_serving = traits_of(self.units[0].spec.provider.name).confirms_serving
        self._header = HostedZoneSpec()
        self._nodes: dict[str, dict[int, Content]] = {}
        self._sources: dict[str, dict[int, RecordSet | UnitRecordSet]] = {}
        self._items: dict[ObjectKey, dict[str, list[UnitRecordSet]]] = {}
        self._usage: dict[str, int] = {}

    async def load_header(self) -> None:
        """Read the SOA and name servers of a hosted zone. Without this call, they are synthesized as for a cloud zone."""
        if self.is_hosted:
            namespace, name = self.units[0].spec.zone.place_key
            hosted = await self._context.client.get(HOSTED_ZONES, namespace=namespace, name=name)
            self._header = HostedZoneSpec.model_validate({**hosted["spec"], "recordSets": ()})
            self.units = self._context.zone_units.by_index(ZONE_INDEX, self.scope.zone)

    @cached_property
    def origin(self) -> dns.name.Name:
        return dns.name.from_text(self.zone.spec.domain_name)

    def claims_at(self, names: Iterable[str]) -> list[RecordSet]:
        """Return the scope's dynamic RecordSets at these names, including terminating ones."""
        by_index = self._context.record_sets.by_index
        return [claim for name in dict.fromkeys(names) for claim in by_index(NAME_INDEX, (self.scope, name))]

    def units_at(self, names: Iterable[str]) -> list[ZoneUnit]:
        """Return the parts that have an item at one of these names, in ascending order."""
        by_index = self._context.zone_units.by_index
        units = {unit.key: unit for name in names for unit in by_index(NAME_INDEX, (self.scope.zone, name))}
        return sorted(units.values(), key=lambda unit: unit.spec.part)

    def _count_records(self, key: str) -> int:
        """Return the number of records that an UpdateKey has added, including staged changes."""
        if key not in self._usage:
            by_index = self._context.record_sets.by_index
            others = by_index(_USAGE_INDEX, (self.scope, None))
            in_others = sum(owner == key for claim in others for owner, _ in read_origins(claim).values())
            self._usage[key] = len(by_index(_USAGE_INDEX, (self.scope, key))) + in_others
        return self._usage[key]

    @cached_property
    def header(self) -> Changes:
        """The records that no RecordSet declares: the SOA, the apex NS set and the name servers' addresses."""
        domain, header = Fqdn(self.zone.spec.domain_name), self._header
        servers = header.name_servers or [NameServer(name=name) for name in self.zone.status.name_servers or (domain,)]
        soa = header.soa or SOA(mname=servers[0].name, rname="hostmaster.invalid")
        serial = sum(unit.meta.generation for unit in self.units) if header.serial is None else header.serial
        texts: dict[RRsetKey, list[str]] = defaultdict(list)
        timers = f"{soa.refresh} {soa.retry} {soa.expire} {soa.minimum}"
        texts[APEX, RdataType.SOA].append(f"{soa.mname} {soa.rname} {serial} {timers}")
        for server in servers:
            texts[APEX, RdataType.NS].append(server.name)
            if owner := relative_to(Fqdn(server.name), domain):
                for address in server.addresses:
                    texts[owner, RdataType.AAAA if ":" in address else RdataType.A].append(address)
        ns_ttl = soa.ttl if soa.ns_ttl is None else soa.ns_ttl
        return {
            (name, code): _parse_content(code, ns_ttl if code == RdataType.NS else soa.ttl, *values)
            for (name, code), values in texts.items()
        }

    @property
    def soa(self) -> dns.rrset.RRset:
        return self.to_rrset(APEX, RdataType.SOA, self.header[APEX, RdataType.SOA])

    @property
    def is_signed(self) -> bool:
        """Whether the hosted provider signs the zone. This requires `load_header`."""
        return bool(self._header.soa_signatures)

    def _sources_at(self, name: str) -> Mapping[int, RecordSet | UnitRecordSet]:
        """Return the source of each RRset at a name. Dynamic RecordSets are newer than their ZoneUnit items."""
        if name not in self._sources:
            claims = self.claims_at([name])
            sources = self._sources.setdefault(name, {})
            sources.update((claim.spec.type.code, claim) for claim in claims if is_active(claim))
            dynamic = {claim.key for claim in claims}
            for unit in self.units_at([name]):
                for item in self._items_by_name(unit).get(name, ()):
                    if item.deletion_requested or item.key in dynamic:
                        continue
                    # An update displaces an automatic record, so that record must not fail its prerequisites either.
                    if not gives_way(self._context.record_sets.get(item.key)):
                        sources[item.type.code] = item
        return self._sources[name]

    def _items_by_name(self, unit: ZoneUnit) -> Mapping[str, Sequence[UnitRecordSet]]:
        if unit.key not in self._items:
            items = self._items.setdefault(unit.key, {})
            for item in unit.spec.record_sets:
                items.setdefault(item.name, []).append(item)
        return self._items[unit.key]

    def _list_names(self) -> set[str]:
        """Return the names that may have records, including staged ones."""
        names = {name for name, _ in self.header} | self._nodes.keys()
        names.update(claim.spec.name for claim in self._context.record_sets.by_index(SCOPE_INDEX, self.scope))
        for unit in self._context.zone_units.by_index(ZONE_INDEX, self.scope.zone):
            names.update(self._items_by_name(unit))
        return names

    def node(self, name: str) -> dict[int, Content]:
        """Return the RRsets at a name, including staged changes."""
        if name not in self._nodes:
            node = {code: content for (owner, code), content in self.header.items() if owner == name}
            self._nodes[name] = node | {code: self._read(each) for code, each in self._sources_at(name).items()}
        return self._nodes[name]

    def _read(self, source: RecordSet | UnitRecordSet) -> Content:
        claim = self._find_static(source)
        if claim is None:
            return read_content(source)
        content = read_content(claim)
        return replace(content, read_only=True, adoptable=bool(content.values))

    def find_adopted(self, changes: Changes) -> list[RecordSet]:
        """Return the RecordSets that staged changes take over."""
        sources = (self._sources_at(name).get(code) for name, code in changes)
        return [claim for source in sources if (claim := self._find_static(source))]

    def _find_static(self, source: RecordSet | UnitRecordSet | None) -> RecordSet | None:
        """Return the RecordSet of a ZoneUnit item if it is in this namespace."""
        if not isinstance(source, UnitRecordSet) or source.key.namespace != self.scope.namespace:
            return None
        claim = self._context.record_sets.get(source.key)
        if claim is None or not is_active(claim):
            return None
        # The item may belong to an earlier object with the same name.
        is_same = (Scope.of(claim), claim.spec.name, claim.spec.type) == (self.scope, source.name, source.type)
        return claim if is_same else None

    def stage(self, changes: Changes, key: UpdateKey) -> None:
        """Make changes visible to later updates of a batch. Raises RejectedError if they exceed the key's limits."""
        added: Counter[str] = Counter()
        for (name, code), content in changes.items():
            self.authorize(key, name, code)
            self._refuse_disabled(name, code)
            added.update(value.key for value in content.values.values())
            added.subtract(value.key for value in self.node(name).get(code, EMPTY).values.values())
        self._authorize_redirections(changes, key)
        if added[key.meta.name] > max(0, key.spec.max_records - self._count_records(key.meta.name)):
            raise RejectedError(
                f"The key would exceed {key.spec.max_records} records. Delete some or raise spec.maxRecords."
            )
        for owner, count in added.items():
            self._usage[owner] = self._count_records(owner) + count
        for (name, code), content in changes.items():
            self.node(name)[code] = content
            if not content.values:
                del self.node(name)[code]

    def _authorize_redirections(self, changes: Changes, key: UpdateKey) -> None:
        """Check new delegations and DNAME records, which take over every name below them.

        The core controller lets a namespace hide its own records, but a key has fewer rights than its namespace.
        """
        redirections: dict[str, int] = {}
        for (name, code), content in changes.items():
            if code not in _REDIRECTING_TYPES or not content.values:
                continue
            # Only a * in a pattern matches the * in this name, so that pattern matches any labels in its place.
            covers_subtree = key.spec.allows("*" if name == APEX else f"*.{name}")
            if not covers_subtree and type_name(code) not in key.spec.types:
                raise RejectedError(
                    f"{name} {type_name(code)} would take over names below it that are outside spec.names. "
                    f"To allow that, list {type_name(code)} in spec.types of UpdateKey {key.key}."
                )
            if code not in self.node(name):
                redirections[name] = code
        for name in sorted(self._list_names()) if redirections else ():
            for top in redirections.keys() & {name, *ancestors(name), APEX}:
                self._require_changeable_if_hidden(name, (top, redirections[top]), changes, key)

    def _require_changeable_if_hidden(self, name: str, redirection: RRsetKey, changes: Changes, key: UpdateKey) -> None:
        """Raise RejectedError if a redirection at or above a name would hide records that the key could not delete."""
        top, top_code = redirection
        if name == top and top_code == RdataType.DNAME:
            return
        for code, content in self.node(name).items():
            is_at_cut = name == top and code in (RdataType.NS, RdataType.DS)
            is_changeable = key.spec.allows(name, type_name(code)) and not content.read_only
            if not (is_at_cut or is_changeable or (name, code) in changes):
                # The key may not be allowed to know which records these are.
                raise RejectedError(
                    f"{top} {type_name(top_code)} would hide records that the key may not change. "
                    "Ask their owner to delete them first."
                )

    def _refuse_disabled(self, name: str, code: int) -> None:
        """Keep a client that repeats its update, as a router does, from undoing the decision to disable its records."""
        for claim in self.claims_at([name]):
            if claim.spec.disabled and not claim.deleting and claim.spec.type.code == code:
                raise RejectedError(f"{name} {type_name(code)} is disabled. Enable or delete RecordSet {claim.key}.")

    def authorize(self, key: UpdateKey, name: str, code: int) -> None:
        """Raise RejectedError unless both the key and the Zone's grants cover a name and type."""
        if not key.spec.allows(name, None if code == RdataType.ANY else type_name(code)):
            raise RejectedError(
                f"{name} {type_name(code)} is outside spec.names and spec.types of UpdateKey {key.key}."
            )
        self.require_grant(name, code)

    def refuse_foreign(self, name: str, code: int) -> None:
        """Raise RejectedError if an RRset belongs to another namespace, and this one cannot read it."""
        source = None if self._owns_zone else self._sources_at(name).get(code)
        if source is not None and source.key.namespace != self.scope.namespace:
            raise RejectedError(f"{name} {type_name(code)} belongs to another namespace.")

    def require_grant(self, name: str, code: int) -> None:
        if self._owns_zone:
            return
        grants = self.zone.spec.allowed_record_sets
        granted = {each for grant in grants for record in grant.granted for each in record.types}
        types = granted if code == RdataType.ANY else {type_name(code)}
        if not any(self._context.evaluate_grant(self.zone, self._labels, name, each).accepted for each in types):
            raise RejectedError(f"Zone {self.scope.zone} does not grant {name} {type_name(code)} to this namespace.")

    def visible(self, key: UpdateKey, names: Iterable[str] | None = None) -> Iterator[dns.rrset.RRset]:
        """Yield the result of `read_visible` as dnspython objects."""
        for (name, code), content in self.read_visible(key, names):
            yield self.to_rrset(name, code, content)

    def read_visible(self, key: UpdateKey, names: Iterable[str] | None = None) -> Iterator[tuple[RRsetKey, Content]]:
        """Yield the apex NS set and the RRsets that the key covers. In another namespace's Zone, it sees only its own."""
        if names is None:
            names = sorted(self._list_names())
        covered = [name for name in names if name == APEX or key.spec.allows(name)]
        for name in covered:
            self._sources_at(name)  # All sources are read at once, so that a transfer shows one state.
        for name in covered:
            for code, content in self.node(name).items():
                if content.values and self._is_visible(key, name, code):
                    yield (name, code), content

    def _is_visible(self, key: UpdateKey, name: str, code: int) -> bool:
        if (name, code) == (APEX, RdataType.NS):
            return True
        if code == RdataType.SOA or not key.spec.allows(name, type_name(code)):
            return False
        source = self._sources_at(name).get(code)
        return self._owns_zone or (source is not None and source.key.namespace == self.scope.namespace)

    def to_rrset(self, name: str, code: int, content: Content) -> dns.rrset.RRset:
        kind = RdataType.make(code)
        rdatas = [dns.rdata.from_wire("IN", kind, each.rdata, 0, len(each.rdata)) for each in content.values.values()]
        return dns.rrset.from_rdata_list(dns.name.from_text(name, self.origin), content.ttl, rdatas)


def read_content(source: RecordSet | UnitRecordSet) -> Content:
    """Decode a dynamic RecordSet, or the ZoneUnit item of a RecordSet that the gateway must not change."""
    spec: RecordSetSpec | UnitRecordSet
    origins: Mapping[str, tuple[str, int]] = {}
    if isinstance(source, UnitRecordSet):
        spec, writer = source, ""
    else:
        spec, writer, origins = source.spec, source.meta.annotations.get(KEY_ANNOTATION, ""), read_origins(source)
    texts, comments = read_notes({} if isinstance(source, UnitRecordSet) else source.meta.annotations)
    values = {}
    with suppress(ValueError):  # An alias has no record data.
        for rdata in encode_bodies(spec):
            canonical = canonical_rdata(spec.type.code, rdata)
            text = texts.get(digest(rdata), "") if texts else ""
            values[canonical] = Value(rdata, *origins.get(digest(canonical), ("", 0)), text)
    return Content(spec.ttl or 1, values, writer, read_only=spec is source, comments=comments)


@lru_cache(maxsize=256)
def _parse_content(code: int, ttl: int, *texts: str) -> Content:
    rdatas = [parse_rdata(code, text.lower(), dns.name.root) for text in texts]
    return Content(ttl, {rdata: Value(rdata) for rdata in rdatas}, read_only=True, generated=True)
