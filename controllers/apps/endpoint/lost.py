"""Decide when a Zone stops publishing a lost target before the target's grace period is over.

When a source loses its address, the source controller keeps the address for a grace period as a *lost target*. The
hostname then goes on resolving while a load balancer controller restarts. That is no longer needed once another Gateway
or source serves the hostname.

Suppose that a route for `www` has the Gateways `blue` and `green`, and that `blue` is deleted. The source controller
keeps the origin for `blue` in the EndpointRecordSet, and sets its `lostAt`. A Zone that publishes both Gateways
switches to `green` at once. A Zone that selects only `blue` keeps the address of `blue` until the grace period ends.
"""

import math
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import NamedTuple

from controllers.api.endpoint import EndpointTarget, HostnameSpec, Origin, TargetType
from lib.base.timestamp import parse_time


class _TargetKind(Enum):
    IPV4 = auto()
    IPV6 = auto()
    HOSTNAME = auto()


class _Role(NamedTuple):
    """The properties that decide whether a working target can replace a target that a source has lost.

    Attributes:
        set_identifiers: The identifiers of the source's routing sets. A weighted member replaces only the same member.
        is_fallback: Whether the source matches only the Zone's `spec.sources.fallback`.
    """

    set_identifiers: frozenset[str | None]
    kind: _TargetKind
    is_fallback: bool


@dataclass(slots=True)
class Replacements:
    """The kinds of target that serve a hostname in one Zone, and so can replace targets that sources have lost.

    A target that is itself lost still replaces a target that was lost earlier. Suppose that the Gateway `blue` was
    deleted, and that `green` then loses its address while its controller restarts. The hostname must stay with `green`,
    and must not return to `blue`.
    """

    _served_until: dict[_Role, float] = field(default_factory=dict)

    def add(self, spec: HostnameSpec, origin: Origin, targets: Iterable[EndpointTarget], *, is_fallback: bool) -> None:
        """Record that the Zone publishes `targets` for a source or Gateway, so that they can replace lost targets."""
        for kind in set(map(_kind_of, targets)):
            role = _Role(spec.options.set_identifiers, kind, is_fallback)
            self._served_until[role] = max(_served_until(origin), self._served_until.get(role, -math.inf))

    def find_kept(self, spec: HostnameSpec, origin: Origin, *, is_fallback: bool) -> list[EndpointTarget]:
        """Return the targets of one source or Gateway that should stay published. `spec` must have no other targets.

        A target is dropped only if `origin` has lost it, and a replacement still works or was lost later.
        """
        lost_at, set_identifiers = _served_until(origin), spec.options.set_identifiers
        replaced = []
        for kind in _TargetKind:
            roles = _replacing_roles(_Role(set_identifiers, kind, is_fallback))
            if any(self._served_until.get(each, -math.inf) > lost_at for each in roles):
                replaced.append(kind)
        return [each for each in spec.targets or () if _kind_of(each) not in replaced]


def keep_options(before: HostnameSpec, after: HostnameSpec) -> HostnameSpec:
    """Return `after`, in which lost targets are replaced, with the settings that must last through the grace period.

    `before` still has the lost targets. Suppose that two Ingresses share `www`, and that only the first asks for
    Cloudflare's proxy. If the proxy went away with the first Ingress's address, the other address would become public.
    """
    old, new = set(before.targets or ()), set(after.targets or ())
    # Routing sets list their own targets, so keeping the sets would bring back a target that was dropped.
    only_drops_targets = new < old and not before.options.set_identifiers
    if new == old or only_drops_targets:
        return after.model_copy(update={"options": before.options})
    # Settings such as an alias or a health check may not suit a target that they have never applied to.
    if before.options.proxied:
        return after.model_copy(update={"options": after.options.model_copy(update={"proxied": True})})
    return after


def _replacing_roles(lost: _Role) -> Iterator[_Role]:
    """Yield the kinds of target that can replace a lost target without cutting off any of its clients.

    An address is replaced by an address of the same family, or by a hostname. An IPv6 address, for example, does not
    replace an IPv4 address.
    """
    # If the lost target is a hostname, the address families behind it are unknown. Assume IPv4, because nearly all load
    # balancers have IPv4 clients.
    family = _TargetKind.IPV4 if lost.kind is _TargetKind.HOSTNAME else lost.kind
    for kind in (family, _TargetKind.HOSTNAME):
        yield _Role(lost.set_identifiers, kind, is_fallback=False)
        # A fallback source can replace only another fallback source. The Zone prefers a source that it selects, and
        # that source may get its address back within the grace period.
        if lost.is_fallback:
            yield _Role(lost.set_identifiers, kind, is_fallback=True)


def _served_until(origin: Origin) -> float:
    """Return the POSIX time at which a source or Gateway lost its targets, or infinity if it still has them."""
    lost_at = parse_time(origin.lost_at)
    return math.inf if lost_at is None else lost_at.timestamp()


def _kind_of(target: EndpointTarget) -> _TargetKind:
    if target.type is TargetType.HOSTNAME:
        return _TargetKind.HOSTNAME
    return _TargetKind.IPV6 if ":" in target.value else _TargetKind.IPV4
