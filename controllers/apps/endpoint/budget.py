"""Bound the work of comparing sources with Zones, during which the event loop can do nothing else.

That work is a product of sizes that each have their own limit. Suppose that 200 routes request `www`, each through 32
Gateways with 100 addresses. Every object is small, but every view of the domain must evaluate 640,000 addresses. The
manager would lose its Lease before that is done.

So each evaluation is estimated first, in steps, and is skipped if it does not fit into a `Budget`. One step is the work
for one target. The estimate always includes the further passes that a lost target needs. Otherwise, a large hostname
would stop getting updates just when one of its Gateways fails.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from controllers.api.endpoint import EndpointRouting, HostnameSpec
from controllers.api.zone import Zone
from controllers.api.zone_sources import ALL_SOURCES, PRIVATE, ZoneSources
from controllers.apps.endpoint.defaults import defaults_of
from lib.base.private import PRIVATE_NETWORKS

MAX_STEPS: Final = 50_000
_ORIGIN_STEPS: Final = 25
_ROUTING_SET_STEPS: Final = 10
_SELECTOR_STEPS: Final = 10
_ADDRESS_PARSING_STEPS: Final = 4
_SELECTOR_CHARS_PER_STEP: Final = 16
_NETWORKS_PER_STEP: Final = 8
_RE2_OPERATIONS_PER_STEP: Final = 2000
_NO_ROUTING: Final = EndpointRouting()


@dataclass(frozen=True, slots=True)
class RequestSize:
    """The size of the requests that several sources make for one hostname.

    Attributes:
        origins: The number of sources, in which a route counts once for each of its Gateways.
        values: The number of targets and records that are visited, including repeated visits.
    """

    origins: int
    routing_sets: int
    values: int
    hostname_chars: int

    @classmethod
    def of(cls, specs: Iterable[HostnameSpec]) -> RequestSize:
        origins = routing_sets = values = hostname_chars = 0
        for spec in specs:
            hostname_chars = len(spec.hostname)
            own_origins = len(spec.origins or ()) or 1
            discovered = sum(len(each.discovered or ()) for each in spec.origins or ())
            origins += own_origins
            routing_sets += own_origins * len((spec.options.routing or _NO_ROUTING).sets or ())
            # The targets of each Gateway are found by a scan of the targets of all Gateways.
            values += max(count_values(spec), own_origins * (len(spec.targets or ()) + discovered))
        return cls(origins, routing_sets, values, hostname_chars)


def count_values(spec: HostnameSpec) -> int:
    """Return the number of targets and records in a request. A target counts for each routing set or Gateway with it."""
    targets, routing = spec.targets or (), spec.options.routing or _NO_ROUTING
    in_sets = sum(len(each.targets or targets) for each in routing.sets or ())
    in_origins = 0
    for origin in spec.origins or ():
        own = targets if origin.targets is None else origin.targets
        in_origins += max(len(own), len(origin.discovered or ()), 1)
    records = sum(len(each.rdata) for each in spec.records)
    return max(len(targets), in_sets, in_origins) + len(routing.backup or ()) + records


class Budget:
    """The steps that remain for one reconcile of a hostname, of a source object or of a status."""

    def __init__(self) -> None:
        self._remaining = MAX_STEPS

    def spend(self, size: RequestSize, zone: Zone, zones_of_domain: Sequence[Zone]) -> bool:
        """Return whether requests of this size can still be evaluated in a Zone. If they can, deduct the steps."""
        steps = _estimate_steps(size, zone, zones_of_domain)
        if steps > self._remaining:
            return False
        self._remaining -= steps
        return True


def _estimate_steps(size: RequestSize, zone: Zone, zones_of_domain: Sequence[Zone]) -> int:
    sources = zone.spec.sources or ALL_SOURCES
    per_value = 1
    if excluded := sources.exclude_networks:
        networks = len(excluded) + excluded.count(PRIVATE) * len(PRIVATE_NETWORKS)
        per_value += _ADDRESS_PARSING_STEPS + networks // _NETWORKS_PER_STEP

    # A Zone without selectors gets the sources that no other view selects, so it applies the settings of all views.
    consulted = [sources] if sources.has_selectors else [each.spec.sources or ALL_SOURCES for each in zones_of_domain]
    per_origin = _ORIGIN_STEPS + sum(map(_selector_steps, consulted))
    per_origin += len(defaults_of(zone).targets or ()) * (_ADDRESS_PARSING_STEPS + per_value)
    once = sum(_pattern_steps(each, size.hostname_chars) for each in consulted)
    return once + size.origins * per_origin + size.routing_sets * _ROUTING_SET_STEPS + size.values * per_value


def _selector_steps(sources: ZoneSources) -> int:
    return _SELECTOR_STEPS * max(len(sources.selectors), 1) + sources.selector_chars // _SELECTOR_CHARS_PER_STEP


def _pattern_steps(sources: ZoneSources, hostname_chars: int) -> int:
    """Estimate the work for `spec.sources.hostnames`. At worst, RE2 runs every instruction for every character."""
    sizes = sources.hostnames.program_sizes if sources.hostnames is not None else ()
    return len(sizes) + sum(sizes) * hostname_chars // _RE2_OPERATIONS_PER_STEP
