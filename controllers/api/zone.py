"""The Zone kind, which declares a DNS zone."""

import re
from collections.abc import Mapping
from dataclasses import replace
from enum import StrEnum
from functools import cached_property
from typing import Annotated, Any, Final, override

from pydantic import ConfigDict, Field, PrivateAttr

from controllers.api.condition import (
    Condition,
    Conditions,
    ConditionStatus,
    ConditionType,
    ObservedGeneration,
    current_condition,
)
from controllers.api.group import CONFIRM_CHANGE
from controllers.api.meta import ApiObject, LabelSelector, NamespacedRef, ProviderRef, make_parser, selector_matches
from controllers.api.move import Move, MoveStatus, MoveStep, Place, place_name
from controllers.api.ownership import OwnershipStatus
from controllers.api.zone_sources import SourceHistory, ZoneSources
from lib.base.model import Model
from lib.kube.objects import ObjectKey
from lib.zonemodel.hostname import hostnames_of
from lib.zonemodel.records.model import ATOMIC_LIST

DEFAULT_DELEGATION_TTL_S: Final = 300
MAX_DELEGATION_TTL_S: Final = 7 * 86400
CATALOG_NOT_FOLLOWED: Final = (
    "dns-api does not follow the members of another server's catalog; create a secondary zone for each member"
)


class ProviderData(Model):
    """The provider-specific status of an object."""

    name: Annotated[
        str | None, Field(description="Provider that reports this status, if the zone has moved from spec.provider.")
    ] = None
    data: Annotated[
        dict[str, Any] | None, Field(description="Data reported by the provider. The Provider defines the schema.")
    ] = None


class GrantFrom(StrEnum):
    """The ways to select the namespaces of a grant."""

    SELECTOR = "Selector"
    ALL = "All"


class GrantNamespaces(Model):
    """The namespaces that a grant applies to."""

    from_: Annotated[
        GrantFrom | None,
        Field(alias="from", description="All, or Selector for the namespaces that match selector. Default: Selector."),
    ] = None
    selector: Annotated[
        LabelSelector | None,
        Field(description="Namespace label selector. Must not be empty, and is forbidden if from is All."),
    ] = None

    def matches(self, labels: Mapping[str, str]) -> bool:
        """Return whether the grant applies to a namespace with these labels."""
        if self.selector is None:
            return self.from_ is GrantFrom.ALL
        # An empty selector matches no namespace here. It more likely comes from a template that rendered nothing than
        # from the intent to allow every namespace.
        is_empty = not self.selector.match_labels and not self.selector.match_expressions
        return not is_empty and selector_matches(self.selector, labels)


class NamePattern(Model):
    """Record names that a grant covers."""

    pattern: Annotated[
        str, Field(description="RE2 pattern that must match the entire relative name, such as www, @ or *.apps.")
    ]


class RecordGrant(Model):
    """Names and types of record sets that a grant covers."""

    name: Annotated[NamePattern, Field(description="Names that the grant covers.")]
    types: Annotated[tuple[str, ...], Field(description="Record types that the grant covers."), ATOMIC_LIST]


HOSTNAMES: Final = RecordGrant(name=NamePattern(pattern="[a-z0-9][a-z0-9.-]*"), types=("A", "AAAA", "CNAME"))
"""The names and types that a grant for all namespaces allows if it omits `records`.

The apex, wildcards and names with an underscore are excluded, because their records could affect other tenants.
"""
ANY_NAME: Final = ".*"
DELEGATING_TYPES: Final = frozenset({"NS", "DS", "DNAME"})
"""The record types that control all names below the record's name, which an open grant therefore cannot allow.

A grant of NS also allows the tenant to create a child Zone at that name.
"""


class AllowedRecordSets(Model):
    """A grant that lets other namespaces create RecordSets in the zone."""

    namespaces: Annotated[GrantNamespaces, Field(description="Namespaces that may create RecordSets in the zone.")]
    records: Annotated[
        tuple[RecordGrant, ...] | None,
        Field(
            description="Allowed names and types. A RecordSet must match one entry. Required unless namespaces.from is "
            "All, where the default is A, AAAA and CNAME for all names but the apex, wildcards and those with an underscore."
        ),
        ATOMIC_LIST,
    ] = None
    open: Annotated[
        bool | None,
        Field(
            description="Whether the grant allows only names that are not in use. An open grant gives no right to adopt "
            "records or to share a name, and cannot have the types NS, DS and DNAME. A grant without records is always open."
        ),
    ] = None
    max_record_sets: Annotated[
        int | None,
        Field(
            ge=0,
            description="Maximum number of record sets that each namespace can publish under this grant. "
            "Lowering it deletes nothing. Unlimited if omitted.",
        ),
    ] = None

    @property
    def granted(self) -> tuple[RecordGrant, ...]:
        """The names and types that this grant allows.

        If `records` is omitted, a grant for all namespaces allows `HOSTNAMES`, and any other grant allows nothing.
        """
        if self.records is None:
            return (HOSTNAMES,) if self.namespaces.from_ is GrantFrom.ALL else ()
        # Admission rejects NS, DS and DNAME in an open grant. Remove them here too, because admission may be disabled.
        return tuple(map(_without_delegations, self.records)) if self.open else self.records

    @property
    def listed(self) -> tuple[RecordGrant, ...]:
        """The entries of `records`, or none if the grant is open.

        Only these entries let a tenant adopt existing records, or share a name with another namespace.
        """
        return () if self.open else self.records or ()


def _without_delegations(record: RecordGrant) -> RecordGrant:
    if DELEGATING_TYPES.isdisjoint(record.types):
        return record
    return RecordGrant(name=record.name, types=tuple(each for each in record.types if each not in DELEGATING_TYPES))


class Eviction(Model):
    """Records of another namespace that are deleted and cannot be published again, whatever the grants allow."""

    namespace: Annotated[str, Field(description="Namespace whose records are evicted. Must not be the Zone's.")]
    name: Annotated[
        str | None,
        Field(description="Name relative to the zone, such as www or @. This is not a pattern. If omitted, all names."),
    ] = None
    type: Annotated[
        str | None,
        Field(
            description="Record type. If omitted, all types, and also the name's ACME challenges and service bindings."
        ),
    ] = None

    def covers(self, name: str, record_type: str) -> bool:
        """Return whether this eviction covers the evicted namespace's record set with this relative name and type."""
        if self.type is not None:
            return self.type == record_type and self.name in (None, name)
        # Evicting `www` also evicts records such as `_acme-challenge.www`. If such a record stayed, the evicted
        # namespace would remain the holder of `www`, and no other namespace could use the hostname.
        return self.name in (None, name, *hostnames_of(name, record_type))


MAX_TAKEOVERS: Final = 5000
"""The limit on `spec.takeovers`. The list is copied to part 0 of the ZoneUnit, and must leave room for other content.
"""


class Takeover(Model):
    """A hostname whose existing addresses, aliases or CNAME at the provider a namespace may replace."""

    name: Annotated[str, Field(description="Name relative to the zone, such as www or @. This is not a pattern.")]
    namespace: Annotated[
        str, Field(description="Namespace whose request replaces the records. It still needs a grant for the name.")
    ]


class TsigSecretRef(Model):
    """A reference to a Secret with the entries name, algorithm (such as hmac-sha256) and secret (base64 text)."""

    name: Annotated[str, Field(description="Name of the Secret, in the Zone's namespace.")]
    revision: Annotated[
        str | None,
        Field(description="Any text. The Secret is read for each refresh, and changing this starts one at once."),
    ] = None


class Secondary(Model):
    """The primary name servers from which a secondary zone is transferred, and the settings of the transfer."""

    primaries: Annotated[
        tuple[str, ...],
        Field(
            description="IP addresses, with an optional port, that are tried in order. The ZoneClass must allow them."
        ),
        ATOMIC_LIST,
    ]
    tsig_secret_ref: Annotated[
        TsigSecretRef | None, Field(description="TSIG key that signs the requests to the primaries (RFC 8945).")
    ] = None
    retransfer: Annotated[
        str | None,
        Field(
            description="Change this value, for example to the current time, to transfer the whole zone again "
            "even if the primary's serial has not increased.",
            max_length=64,
        ),
    ] = None
    refresh: Annotated[
        str | None,
        Field(
            description="Change this value, for example to the current time, to ask the primary for its serial now, "
            "and to transfer the zone if that is newer.",
            max_length=64,
        ),
    ] = None
    force_conversion: Annotated[
        bool | None,
        Field(description="Stop transferring and publish the RecordSets, even if that drops transferred records."),
    ] = None


class Include(Model):
    """Another Zone whose records the zone also publishes."""

    name: Annotated[str, Field(description="Name of a Zone that has the same namespace and domain.")]
    adoption: Annotated[
        dict[str, Any] | None,
        Field(description="The spec.adoption of every copy, if the provider already has some of the records."),
    ] = None


class AutomaticDelegation(Model):
    """A request for NS, glue and DS records in the nearest parent Zone."""

    ttl: Annotated[
        int | None,
        Field(
            ge=1,
            le=MAX_DELEGATION_TTL_S,
            description="TTL of the records in seconds. Deleting the Zone takes this long. Defaults to 300.",
        ),
    ] = None
    server_group: Annotated[
        str | None,
        Field(
            max_length=63,
            description="Server group of the parent, or an empty string for the default group and other providers. "
            "Defaults to the zone's own group.",
        ),
    ] = None
    skip_public_parents: Annotated[
        bool | None,
        Field(description="If true, the same as spec.reachableFrom: PrivateNetwork, which takes precedence."),
    ] = None


class ReachableFrom(StrEnum):
    """The network from which a zone's name servers can be queried. Only `zone_tree.py` interprets these values."""

    INTERNET = "Internet"
    PRIVATE_NETWORK = "PrivateNetwork"


class Reverse(Model):
    """The forward Zones whose address records get PTR records in a reverse zone."""

    zones: Annotated[
        tuple[str, ...] | None,
        Field(
            description="Names of Zones in the same namespace. If omitted, all of its Zones that have the same server "
            "group or, at other providers, the same ZoneClass."
        ),
        ATOMIC_LIST,
    ] = None


class ZoneSpec(Model):
    """The desired state of a Zone."""

    domain_name: Annotated[
        str,
        Field(description="Domain name in lowercase ASCII, without a trailing dot. Use Punycode for IDNs. Immutable."),
    ]
    zone_class_ref: Annotated[
        NamespacedRef, Field(description="ZoneClass that the zone uses, until it moves. Immutable.")
    ]
    provider: Annotated[
        ProviderRef,
        Field(
            description="Provider and version that this spec uses. The provider must match the ZoneClass's. Immutable."
        ),
    ]
    adoption: Annotated[
        dict[str, Any] | None,
        Field(description="Existing zone to adopt from the provider. The Provider defines the schema."),
    ] = None
    allowed_record_sets: Annotated[
        tuple[AllowedRecordSets, ...],
        Field(description="Grants for RecordSets in other namespaces. The Zone's own namespace is always allowed."),
        ATOMIC_LIST,
    ] = ()
    evictions: Annotated[
        tuple[Eviction, ...] | None,
        Field(description="Records of other namespaces to delete and keep out. The change guard does not apply."),
        ATOMIC_LIST,
    ] = None
    takeovers: Annotated[
        tuple[Takeover, ...] | None,
        Field(
            description="Hostnames that a namespace gets although the provider has other A, AAAA or CNAME records for them. "
            "An entry can be removed once its hostname is live."
        ),
        ATOMIC_LIST,
    ] = None
    sources: Annotated[
        ZoneSources | None,
        Field(description="Services, Ingresses and routes whose hostnames the zone publishes."),
    ] = None
    include: Annotated[
        Include | None,
        Field(description="Zone whose records this zone also publishes, unless its own RecordSets override them."),
    ] = None
    delegation: Annotated[
        AutomaticDelegation | None,
        Field(
            description="Maintains the zone's NS, glue and DS records in its parent Zone, even if this object is empty. "
            "A parent in another namespace must grant type NS for the name."
        ),
    ] = None
    reachable_from: Annotated[
        ReachableFrom | None,
        Field(
            description="Where the zone's name servers can be queried from. This restricts no query. A public parent "
            "never delegates to a zone on a PrivateNetwork, and a zone on the Internet takes no private data from sources "
            "or an included Zone. Defaults to PrivateNetwork if the Zone has no spec.delegation and only private name "
            "servers. Any other primary zone defaults to Internet, unless it is in a named server group or all known "
            "addresses of its name servers are private. "
            "At Route 53 and Cloudflare, the ZoneClass decides."
        ),
    ] = None
    reverse: Annotated[
        Reverse | None,
        Field(description="Makes a reverse zone publish a PTR record for each address in the selected forward Zones."),
    ] = None
    secondary: Annotated[
        Secondary | None,
        Field(
            description="Serves a copy of the zone from another name server instead of RecordSets. It cannot be added "
            "later. Removing it converts the zone, as soon as every transferred record set has a RecordSet."
        ),
    ] = None
    catalog: Annotated[
        bool | None,
        Field(
            description="Makes this a catalog zone (RFC 9432), which lists the zones of its server group instead of "
            "RecordSets. It must be in the namespace of the ZoneClass. Another server's catalog cannot be followed. "
            "Immutable."
        ),
    ] = None
    moves: Annotated[
        tuple[Move, ...] | None,
        Field(
            description="Moves to other ZoneClasses, oldest first. The last finished one overrides zoneClassRef, "
            "provider and adoption, so keep the entries in the manifest."
        ),
        ATOMIC_LIST,
    ] = None

    @property
    def declared(self) -> ZoneSpec:
        """The spec as it is stored in the API server, with the ZoneClass and provider from before any move."""
        return self

    def is_takeover(self, namespace: str, name: str, record_type: str) -> bool:
        """Return whether `spec.takeovers` lets `namespace` replace the provider's existing records at a relative name.

        `record_type` is the type of the namespace's new record set. Takeovers apply only to A, AAAA and CNAME.
        """
        if record_type not in HOSTNAMES.types:
            return False
        return (name, namespace) in self._takeover_keys

    @cached_property
    def _takeover_keys(self) -> frozenset[tuple[str, str]]:
        return frozenset((each.name, each.namespace) for each in self.takeovers or ())

    @property
    def places(self) -> tuple[Place, ...]:
        """The zone's first place, followed by the destination of each move."""
        spec = self.declared
        first = Place(zone_class_ref=spec.zone_class_ref, provider=spec.provider, adoption=spec.adoption)
        return first, *(self.moves or ())

    @property
    def finished_moves(self) -> int:
        """The number of moves whose step is Finish. Admission allows a different step only in the last move."""
        return sum(each.step is MoveStep.FINISH for each in self.moves or ())

    def accepts_provider(self, provider: ProviderRef) -> bool:
        """Return whether the zone's RecordSets may name `provider`, because it belongs to one of the zone's places."""
        return provider == self.provider or any(each.provider == provider for each in self.places)

    def at(self, place: Place) -> ZoneSpec:
        """Return a copy of the spec whose `zoneClassRef`, `provider` and `adoption` are taken from `place`."""
        fields = dict(self) | {name: getattr(place, name) for name in Place.model_fields}
        placed = _PlacedSpec.model_construct(**fields)
        placed._declared = self.declared
        return placed

    @property
    def read_only_reason(self) -> str | None:
        """A message for a secondary or catalog zone, which does not publish RecordSets, or None for any other zone."""
        return describe_read_only(self.domain_name, self.secondary, is_catalog=bool(self.catalog))


class _PlacedSpec(ZoneSpec):
    """A Zone's spec with the ZoneClass, provider and adoption of one place. `declared` returns the stored spec."""

    model_config = ConfigDict(defer_build=True)

    _declared: ZoneSpec = PrivateAttr()

    @property
    @override
    def declared(self) -> ZoneSpec:
        return self._declared


def is_following(secondary: Secondary | None) -> bool:
    """Return whether a zone is transferred from a primary: `spec.secondary` is set, and `forceConversion` is not."""
    return secondary is not None and not secondary.force_conversion


def describe_read_only(domain: str, secondary: Secondary | None, *, is_catalog: bool, key: str = "ZONE") -> str | None:
    """Return a message that explains why a catalog or secondary zone does not publish RecordSets, or else None."""
    if is_catalog:
        return f"{domain} is a catalog zone, whose records are generated from the zones of its server group"
    if secondary is None or not is_following(secondary):
        return None
    return (
        f"{domain} is a secondary zone; change its records on the primary {', '.join(secondary.primaries)}, "
        f"or run `dns-api zone convert {key}`"
    )


class BlockCause(StrEnum):
    """The safeguard that blocks the change in a Zone's `status.blockedChange`."""

    CHANGE_GUARD = "ChangeGuard"
    DELETION_PROTECTION = "DeletionProtection"
    LASTING_DELEGATION = "LastingDelegation"
    HIDDEN_NAMES = "HiddenNames"
    FROZEN_NAMES = "FrozenNames"


class BlockedChange(Model):
    """A change that waits for a user's confirmation."""

    cause: Annotated[
        BlockCause, Field(description="ChangeGuard, DeletionProtection, LastingDelegation, HiddenNames or FrozenNames.")
    ]
    confirmation: Annotated[
        str, Field(description=f"Value of the annotation {CONFIRM_CHANGE} that confirms exactly this change.")
    ]
    message: Annotated[str, Field(description="What is blocked, and why.")]

    @property
    def needs_person(self) -> bool:
        """Whether the change stays blocked until a user confirms or undoes it.

        The exception is a new child Zone that would hide records of its parent. That block ends by itself once the
        child has RecordSets for those records.
        """
        return self.cause is not BlockCause.HIDDEN_NAMES

    def with_instructions(self) -> str:
        """Return the message, followed by how to confirm the change without the CLI."""
        return f"{self.message} To confirm this change, annotate the Zone with {CONFIRM_CHANGE}: {self.confirmation}"


class ServedBy(Model):
    """The place that the name servers, provider data and ownership in a Zone's status were reported by."""

    provider: Annotated[str, Field(description="Name of the Provider. After a move, it can differ from spec.provider.")]
    switched: Annotated[int, Field(ge=0, description="Number of entries of spec.moves that led there.")] = 0


class Removal(StrEnum):
    """What another controller must remove before a terminating Zone's ZoneUnits are deleted."""

    DELEGATION = "Delegation"
    STANDBY = "Standby"


class ZoneStatus(Model):
    """The observed state of a Zone."""

    observed_generation: ObservedGeneration = None
    conditions: Conditions = ()
    name_servers: Annotated[
        tuple[str, ...],
        Field(
            description="Authoritative name servers to delegate the zone to.",
            json_schema_extra={"x-kubernetes-list-type": "set"},
        ),
    ] = ()
    reachable_from: Annotated[
        ReachableFrom | None, Field(description="Value of spec.reachableFrom, or its default. Absent if it is unknown.")
    ] = None
    provider: Annotated[ProviderData | None, Field(description="Provider-specific status of the zone.")] = None
    blocked_change: Annotated[
        BlockedChange | None, Field(description="Change that is held back until it is confirmed.")
    ] = None
    source_history: Annotated[
        SourceHistory | None,
        Field(description="Current and earlier source settings, used to freeze the names that an edit leaves out."),
    ] = None
    served_by: Annotated[ServedBy | None, Field(description="Where the zone is published.")] = None
    removals: Annotated[
        tuple[Removal, ...] | None,
        Field(
            description="What controllers can now remove, because nothing else delays the Zone's deletion: "
            "its Delegation, or the Standby place of a move."
        ),
        ATOMIC_LIST,
    ] = None
    move: Annotated[MoveStatus | None, Field(description="State of the latest entry of spec.moves.")] = None
    ownership: Annotated[OwnershipStatus | None, Field(description="Set if the zone tracks ownership.")] = None


Zone = ApiObject[ZoneSpec, ZoneStatus]
_parse_declared = make_parser(ZoneSpec, ZoneStatus)


def parse_zone(obj: Mapping[str, Any]) -> Zone:
    """Parse a Zone from API JSON. Raises ValueError if it is malformed.

    If the zone has moved, `zoneClassRef`, `provider` and `adoption` in the returned spec are those of the active place,
    not the stored values. These fields can therefore change while `metadata.generation` stays the same. To write a spec
    back to the API server, use `spec.declared`.
    """
    zone = _parse_declared(obj)
    return replace(zone, spec=active_spec(zone.spec, zone.status)) if zone.spec.moves else zone


def active_spec(spec: ZoneSpec, status: ZoneStatus) -> ZoneSpec:
    """Return a Zone's stored spec with the ZoneClass, provider and adoption of the place that is now active."""
    switched = count_switched(spec, status)
    return spec.at(spec.places[switched]) if switched else spec


def count_switched(spec: ZoneSpec, status: ZoneStatus) -> int:
    """Return the number of moves that have taken effect, which is the index of the active place in `spec.places`."""
    if status.move is not None:
        return min(status.move.switched, len(spec.moves or ()))
    # A Zone that has no status yet, for example in a rebuilt cluster, starts at the destination of its last finished
    # move. A Zone that has a status, but no `status.move`, has not moved yet.
    return 0 if status.observed_generation else spec.finished_moves


def pending_move(zone: Zone) -> Move | None:
    """Return the first entry of `spec.moves` that has not taken effect, even if its step is Cancel, or None."""
    remaining = (zone.spec.moves or ())[count_switched(zone.spec, zone.status) :]
    return remaining[0] if remaining else None


def other_place(zone: Zone) -> Place | None:
    """Return the place of a moving zone that is not active, or None if the zone is not moving.

    Before the switch, that is the destination, even if nothing was copied yet. After the switch, it is the old place.
    """
    status, pending = zone.status.move, pending_move(zone)
    if status is None or status.standby is None:
        return pending if pending is not None and pending.step is not MoveStep.CANCEL else None
    has_switched = status.standby.place <= status.place
    return zone.spec.places[count_switched(zone.spec, zone.status) - 1] if has_switched else pending


def is_removal_requested(zone: Zone, removal: Removal) -> bool:
    # Ignore `status.removals` unless the Zone is terminating. A backup tool can restore the status of a terminating
    # Zone onto a new Zone, whose delegation or standby place must not be removed.
    return zone.deleting and removal in (zone.status.removals or ())


def has_duplicate_owner(zone: Zone | None) -> bool:
    """Return whether a Zone's status reports that a second cluster uses the same owner ID in the zone.

    Deleting a RecordSet then leaves its records at the provider, because the second cluster may still need them.
    Evictions, disabled RecordSets and replacements by other records at the same name still take effect.
    """
    ownership = zone.status.ownership if zone is not None else None
    return ownership is not None and ownership.has_duplicate_owner


def is_usable(zone: Zone) -> bool:
    """Return whether a Zone is neither terminating nor rejected. One with no Accepted condition yet is usable."""
    return not zone.deleting and find_zone_rejection(zone) is None


def find_zone_rejection(zone: Zone) -> Condition | None:
    """Return the Zone's Accepted=False condition if it applies to the current generation."""
    found = current_condition(zone, ConditionType.ACCEPTED)
    return found if found is not None and found.status is ConditionStatus.FALSE else None


def covers_child(parent: Zone | None, child: Zone | None) -> bool:
    """Return whether `parent` publishes the hostnames below `child` itself, instead of delegating to `child`.

    A view requests that with `spec.sources.coverChildZones`, for the child zones that exist only in another view. The
    setting applies only to a child in the same namespace that has a different ZoneClass.
    """
    if parent is None or child is None or parent.spec.sources is None or not parent.spec.sources.cover_child_zones:
        return False
    namespace = parent.meta.namespace
    if child.meta.namespace != namespace:
        # The child's names belong to another tenant, so the parent must not publish them.
        return False
    return parent.spec.zone_class_ref.resolve_key(namespace) != child.spec.zone_class_ref.resolve_key(namespace)


def place_key_of(zone: Zone) -> ObjectKey:
    """Return the key of the first ZoneUnit, and of any HostedZone, at a Zone's active place."""
    place = zone.status.move.place if zone.status.move is not None else 0
    return ObjectKey(zone.meta.namespace, place_name(zone.meta.name, place))


def format_provider_hint(zone: Zone) -> str:
    """Describe the provider that a Zone's RecordSets must name, for an admission error.

    The CLI reads this text with `parse_provider_hint`, so the format must not change.
    """
    provider = zone.spec.provider
    return f"the zone {zone.spec.domain_name} uses {{name: {provider.name}, version: {provider.version}}}"


def parse_provider_hint(message: str) -> dict[str, Any] | None:
    """Return a Zone's `domainName` and `provider` from an error message that contains a `format_provider_hint` text."""
    found = re.search(r"the zone (\S+) uses \{name: (\S+), version: (\S+)\}", message)
    return {"domainName": found[1], "provider": {"name": found[2], "version": found[3]}} if found else None
