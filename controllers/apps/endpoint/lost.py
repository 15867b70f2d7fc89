"""The lost targets that a Zone stops publishing before their grace period is over.

A source keeps a lost address for a grace period, so that its hostname does not vanish while a load balancer controller
restarts. That reason is gone once something else serves the hostname.

Suppose that a route for `www` has the Gateways `blue` and `green`, and that `blue` is deleted. The route's source
controller keeps the origin `blue` and sets its `lostAt`. A Zone that publishes both Gateways switches to `green` at
once. A Zone that selects only `blue` keeps that address until the grace period ends.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import NamedTuple

from controllers.api.endpoint import EndpointTarget, HostnameSpec, Origin, TargetType
from kube.timestamp import parse_time


class _TargetKind(Enum):
    IPV4 = auto()
    IPV6 = auto()
    HOSTNAME = auto()


class _Role(NamedTuple):
    """The properties of a target that decide which lost targets it can replace."""

    set_identifiers: frozenset[str | None]
    kind: _TargetKind
    is_fallback: bool


@dataclass(slots=True)
class Replacements:
    """The targets that one Zone publishes for a hostname, as far as they can replace lost ones.

    A target that is itself lost still replaces one that was lost earlier. Otherwise a hostname would return to the
    deleted Gateway `blue` as soon as the controller of `green` restarts.
    """

    _served_until: dict[_Role, float] = field(default_factory=dict)

    def add(self, spec: HostnameSpec, origin: Origin, targets: Iterable[EndpointTarget], *, is_fallback: bool) -> None:
        """Record that the Zone publishes some of an origin's own targets."""
        for kind in set(map(_kind_of, targets)):
            role = _Role(_set_identifiers(spec), kind, is_fallback)
            self._served_until[role] = max(_served_until(origin), self._served_until.get(role, -math.inf))

    def find_kept(self, spec: HostnameSpec, origin: Origin, *, is_fallback: bool) -> list[EndpointTarget]:
        """Return the targets of `spec` that its only origin has not lost, or that nothing has replaced."""
        lost_at, set_identifiers = _served_until(origin), _set_identifiers(spec)
        replaced = []
        for kind in _TargetKind:
            roles = _replacing_roles(_Role(set_identifiers, kind, is_fallback))
            if any(self._served_until.get(each, -math.inf) > lost_at for each in roles):
                replaced.append(kind)
        return [each for each in spec.targets or () if _kind_of(each) not in replaced]


def _replacing_roles(lost: _Role) -> Iterator[_Role]:
    """Yield the roles of the targets that serve all clients of a lost target."""
    # The addresses behind a lost hostname are unknown. Nearly all load balancers have IPv4 clients.
    family = _TargetKind.IPV4 if lost.kind is _TargetKind.HOSTNAME else lost.kind
    for kind in (family, _TargetKind.HOSTNAME):
        yield _Role(lost.set_identifiers, kind, is_fallback=False)
        # A Zone uses a fallback only for hostnames without a selected source, and the selected source may come back.
        if lost.is_fallback:
            yield _Role(lost.set_identifiers, kind, is_fallback=True)


def _served_until(origin: Origin) -> float:
    """Return the POSIX time at which an origin lost its targets, or infinity if it still has them."""
    lost_at = parse_time(origin.lost_at)
    return math.inf if lost_at is None else lost_at.timestamp()


def _set_identifiers(spec: HostnameSpec) -> frozenset[str | None]:
    routing = spec.options.routing
    return frozenset(each.id for each in routing.sets or ()) if routing is not None else frozenset()


def _kind_of(target: EndpointTarget) -> _TargetKind:
    if target.type is TargetType.HOSTNAME:
        return _TargetKind.HOSTNAME
    return _TargetKind.IPV6 if ":" in target.value else _TargetKind.IPV4
