"""The types in which every source describes the hostnames and targets that an object requests.

A source's planner turns one object, such as an Ingress, into a `DesiredEndpoint`. `writer.py` then combines that
request with the hostnames that are already published, and writes the object's EndpointRecordSet. This module also
parses targets, which are the IP addresses or the hostname that a name should point to.
"""

import math
import re
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import Any, Final, NamedTuple

from controllers.api.endpoint import (
    MAX_LABEL_CHARS,
    MAX_STATE_MESSAGE_CHARS,
    MAX_TARGETS,
    NO_OPTIONS,
    EndpointOptions,
    EndpointReason,
    EndpointRecords,
    EndpointTarget,
    HostnameSpec,
    Origin,
    TargetType,
)
from controllers.api.zone_sources import SourceKind
from controllers.apps.shared.hostnames import MAX_SKIPPED_HOSTNAMES, Hostnames, SkippedHostname, partition_hostnames
from lib.kube.objects import MAX_METADATA_ENTRIES, ObjectReference
from lib.zonemodel.name import validate_domain_name
from lib.zonemodel.records.address import format_address

MAX_QUOTED_CHARS = 80


@dataclass(frozen=True, slots=True)
class Targets:
    """The result of parsing targets: the valid targets, sorted and unique, and messages about unusable values."""

    valid: tuple[EndpointTarget, ...] = ()
    errors: tuple[str, ...] = ()

    @property
    def unknown(self) -> bool:
        """Whether the object reported targets, but all of them are invalid.

        An object with no targets loses its records after a grace period. An object with only invalid targets keeps its
        records until the mistake is corrected, so callers must tell the two cases apart.
        """
        return bool(self.errors) and not self.valid


def parse_targets(addresses: Iterable[str], names: Iterable[str]) -> Targets:
    """Normalize and sort targets. Hostnames are used only if there is no valid IP address."""
    errors: list[str] = []
    found = {TargetType.IP_ADDRESS: list[str](), TargetType.HOSTNAME: list[str]()}
    for address in addresses:
        try:
            canonical = format_address(address)
        except ValueError:
            canonical = "%"
        if "%" in canonical:
            errors.append(f"{address[:MAX_QUOTED_CHARS]!r} must be an IPv4 or IPv6 address without a scope ID")
        else:
            found[TargetType.IP_ADDRESS].append(canonical)
    for name in names:
        lower = name.lower().removesuffix(".")
        if error := validate_domain_name(lower):
            errors.append(f"{name[:MAX_QUOTED_CHARS]!r} is not a valid hostname: it {error}")
        else:
            found[TargetType.HOSTNAME].append(lower)
    kind = TargetType.IP_ADDRESS if found[TargetType.IP_ADDRESS] else TargetType.HOSTNAME
    values = sorted(set(found[kind]))
    errors += (
        f"{each} was dropped because an endpoint can have at most {MAX_TARGETS} targets"
        for each in values[MAX_TARGETS:]
    )
    return Targets(tuple(EndpointTarget(type=kind, value=each) for each in values[:MAX_TARGETS]), tuple(errors))


def classify_targets(values: Iterable[str]) -> Targets:
    """Parse a list of targets in which IP addresses and hostnames are not marked, such as a `target` annotation.

    A value that has a colon, or only digits and dots, counts as an address. So `192.0.2.999` is reported as an invalid
    address instead of becoming the target of a CNAME.
    """
    unique = set(values)
    addresses = {each for each in unique if ":" in each or re.fullmatch("[0-9.]+", each)}
    names = sorted(unique - addresses)
    found = parse_targets(sorted(addresses), names)
    if names and any(each.type is TargetType.IP_ADDRESS for each in found.valid):
        error = f"{names[0][:MAX_QUOTED_CHARS]!r} was dropped because targets must be either addresses or a hostname"
        return Targets(found.valid, (*found.errors, error))
    return found


def merge_targets(groups: Sequence[Targets]) -> Targets:
    if len(groups) == 1:
        return groups[0]
    merged = classify_targets(target.value for each in groups for target in each.valid)
    return Targets(merged.valid, tuple(error for each in (*groups, merged) for error in each.errors))


def load_balancer_targets(obj: Mapping[str, Any]) -> Targets:
    """Parse `status.loadBalancer` of a Service or Ingress."""
    points = ((obj.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    return parse_targets(
        (each["ip"] for each in points if each.get("ip")), (each["hostname"] for each in points if each.get("hostname"))
    )


type AllAnnotations = Mapping[str, str] | None
type Selectable = Mapping[str, Mapping[str, str] | None]
"""The labels and annotations that a Zone's selectors can match for one source object.

The keys are `LABELS` and `ANNOTATIONS` for the object's own metadata, and `namespace/name` for the labels of each
Gateway of a route. The value for `ANNOTATIONS` is None if the object has too many annotations to keep in memory.
"""


def read_all_annotations(obj: Mapping[str, Any]) -> AllAnnotations:
    """Return an object's annotations for matching against Zones' selectors, or None if the object has too many.

    Long values are replaced by `*`, so that the cache does not store them.
    """
    annotations = obj["metadata"].get("annotations") or {}
    if len(annotations) > MAX_METADATA_ENTRIES:
        return None
    # A selector can name only valid label values. Neither a value that is too long for a label nor `*` is valid, so the
    # replacement does not change which selectors match.
    return {key: value if len(value) <= MAX_LABEL_CHARS else "*" for key, value in annotations.items()}


Published = Mapping[str, HostnameSpec]
"""The hostnames in a source object's existing EndpointRecordSet, each with the targets and settings last written."""


class LossKind(Enum):
    """Why a route's published hostname no longer gets the current addresses of a Gateway or ListenerSet."""

    GONE = auto()
    """The Gateway or ListenerSet rejects the route, is deleted, or has no matching listener or no address left."""
    MOVED = auto()
    """The route no longer references this Gateway or ListenerSet, and a new parent does not serve the hostname yet."""
    UNKNOWN = auto()
    """The parent's addresses are invalid, or include a new one while the route's status for the parent is undecided.

    Undecided means stale, Unknown or missing. The hostname keeps the old addresses without a time limit.
    """


@dataclass(frozen=True, slots=True)
class LostParent:
    """A Gateway or ListenerSet whose published addresses a route's hostname can keep, but can no longer update.

    For example, the Gateway was deleted. `origin` is the parent's entry in the existing EndpointRecordSet, and `cause`
    is the explanation for the user.
    """

    origin: Origin
    cause: SkippedHostname
    kind: LossKind = LossKind.GONE

    @property
    def is_move(self) -> bool:
        return self.kind is LossKind.MOVED


@dataclass(frozen=True, slots=True)
class DesiredHostname:
    """The targets, records and settings that a source object requests for one hostname.

    Attributes:
        keep_s: How many seconds the hostname keeps its published targets once it has no targets or records. None
            selects the usual grace period, because a restarting load balancer controller may briefly clear an object's
            status.
        standby: Whether to use these targets only while no other object in the namespace has targets for the hostname.
        lost: The parents of a route whose published addresses may be kept, each for a separate grace period. None if
            the object is not a route, or the hostname is not published yet.
        undecided: Names a parent of a route whose addresses are left out only because the route's status for that
            parent is stale, Unknown or missing.
        sources: The source that generated the hostname, such as `headless`. None for the main source of the kind.
        origins: The properties by which Zones select the object. A route has one origin for each parent.
        takes_default: Whether a Zone's default targets may be used if the object has no address. False if something
            else is missing too, such as a Gateway that admits a VirtualService's host.
        discovered: The targets that the object would have without its `target` annotation, for the Zones that ignore
            such annotations. None if no annotation replaces the targets.
        missing_type: The type of address that a Node, or those of a NodePort Service, lack, such as `ExternalIP`.
    """

    targets: Targets = field(default_factory=Targets)
    options: EndpointOptions = NO_OPTIONS
    records: tuple[EndpointRecords, ...] = ()
    keep_s: float | None = None
    standby: bool = False
    lost: tuple[LostParent, ...] | None = None
    undecided: SkippedHostname | None = None
    sources: tuple[str, ...] | None = None
    origins: tuple[Origin, ...] | None = None
    takes_default: bool = True
    discovered: Targets | None = None
    missing_type: str = ""

    @property
    def has_content(self) -> bool:
        return bool(self.targets.valid or self.records)

    @property
    def lacks_only_address(self) -> bool:
        is_empty = not (self.targets.valid or self.targets.errors or self.records)
        return is_empty and self.takes_default and bool(self.origins)


def build_origin(kind: SourceKind, *, inferred: bool, **fields: str | None) -> Origin:
    """Build the origin by which Zones select a source object.

    `inferred` is false if the user wrote the targets down for DNS, as in a `target` annotation, and true if the targets
    come from somewhere else, such as a load balancer's status.
    """
    return Origin.model_validate({"kind": kind, "inferred": inferred or None, **fields})


def with_discovered(origin: Origin, discovered: Targets | None) -> Origin:
    return origin if discovered is None else origin.model_copy(update={"discovered": discovered.valid})


KEEP: Final = DesiredHostname(keep_s=math.inf)


class SourceWarning(NamedTuple):
    """A Warning Event to record on the object `regarding`, or on the source object if `regarding` is None."""

    reason: str
    message: str
    regarding: ObjectReference | None = None


def skip_invalid_targets(hostname: str, targets: Targets) -> SkippedHostname:
    message = f"{targets.errors[0][:MAX_STATE_MESSAGE_CHARS]}."
    return SkippedHostname(hostname=hostname, reason=EndpointReason.INVALID_TARGET, message=message)


def skip_without_targets(hostname: str, message: str = "The source has no address.") -> SkippedHostname:
    return SkippedHostname(hostname=hostname[:253], reason=EndpointReason.NO_TARGETS, message=message, waiting=True)


@dataclass(frozen=True, slots=True)
class DesiredEndpoint:
    """All hostnames that one source object requests. The hostnames have not been validated yet.

    Attributes:
        skipped: An explanation for each hostname that is not published, or that only keeps its old records. If a
            hostname has several entries, the first entry is reported.
        origins: The properties by which Zones select the object, for the hostnames in `skipped`.
        tls_only: The hostnames that an Ingress lists in `spec.tls` but in no rule. A Zone can ignore such hostnames.
        is_provisional: Whether the real hostnames are still unknown, because the manager has not finished listing a
            related kind, such as the Gateways of a route.
    """

    hostnames: Mapping[str, DesiredHostname] = field(default_factory=dict)
    skipped: Sequence[SkippedHostname] = ()
    warnings: Sequence[SourceWarning] = ()
    requeue_after_s: float | None = None
    origins: tuple[Origin, ...] = ()
    tls_only: Container[str] = ()
    selectable: Selectable = field(default_factory=dict)
    is_provisional: bool = False

    def with_origin(self, origin: Origin) -> DesiredEndpoint:
        """Return a copy in which every hostname has `origin`, except the hostnames that only keep their old records."""
        hostnames = {
            name: each if each == KEEP else replace(each, origins=(with_discovered(origin, each.discovered),))
            for name, each in self.hostnames.items()
        }
        return replace(self, hostnames=hostnames, origins=(origin,))

    def partition(self, published: Container[str]) -> Hostnames:
        """Split the hostnames into those to publish and those to report as skipped."""
        found = partition_hostnames(self.hostnames, published)
        skipped: dict[str, SkippedHostname] = {}
        for each in (*found.skipped, *self.skipped, *self._without_targets(found.published)):
            skipped.setdefault(each.hostname, each)
        return Hostnames(found.published, tuple(skipped.values())[:MAX_SKIPPED_HOSTNAMES])

    def _without_targets(self, names: Iterable[str]) -> Iterator[SkippedHostname]:
        for name in names:
            desired = self.hostnames[name]
            # Do not report missing targets for a hostname that a planner has marked with KEEP. The planner adds the
            # real reason to `skipped`, or no reason if it only waits for an informer to sync.
            is_kept_on_purpose = bool(desired.keep_s)
            if desired.has_content or is_kept_on_purpose:
                continue
            if desired.targets.unknown:
                yield skip_invalid_targets(name, desired.targets)
            else:
                yield skip_without_targets(name)


def freeze_unreadable(published: Published, message: str) -> DesiredEndpoint:
    """Return an endpoint that keeps all published hostnames unchanged, and reports SourceUnreadable for each.

    This is for a source object, or a related object such as a Gateway, that the manager cannot read. Treating the
    object as absent would delete working records.
    """
    reason: Final = EndpointReason.SOURCE_UNREADABLE
    skipped = [SkippedHostname(hostname=each, reason=reason, message=message) for each in published]
    return DesiredEndpoint(dict.fromkeys(published, KEEP), skipped)
