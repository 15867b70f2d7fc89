"""A hostname as it would be without `target` annotations, for the Zones with `spec.sources.ignoreTargetAnnotations`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from controllers.api.endpoint import EndpointTarget, HostnameSpec, Origin
from controllers.api.zone_sources import SourceKind

_WITHOUT_ANNOTATION: Final = frozenset({SourceKind.DNS_ENDPOINT, SourceKind.ENDPOINT_RECORD_SET})
"""The kinds that declare their targets in their spec."""


def own_targets(origin: Origin, targets: tuple[EndpointTarget, ...]) -> tuple[EndpointTarget, ...]:
    """Return those of a hostname's targets that belong to one of its origins."""
    if origin.targets is None:
        return targets
    values = set(origin.targets)
    return tuple(each for each in targets if each.value in values)


def is_discovery_unknown(spec: HostnameSpec, origins: Sequence[Origin]) -> bool:
    """Return whether a source has recorded its annotation but not its addresses, as an earlier version did."""
    if not origins:
        return bool(spec.targets)
    annotated = (each for each in origins if not each.inferred and each.kind not in _WITHOUT_ANNOTATION)
    return any(each.discovered is None and own_targets(each, spec.targets or ()) for each in annotated)


def with_discovered_targets(spec: HostnameSpec) -> HostnameSpec:
    """Return a hostname whose origins have their discovered addresses in place of annotated targets."""
    if all(each.discovered is None for each in spec.origins or ()):
        return spec
    origins = []
    all_targets: set[EndpointTarget] = set()
    for origin in spec.origins or ():
        if origin.discovered is None:
            origins.append(origin)
            all_targets.update(own_targets(origin, spec.targets or ()))
        else:
            values = tuple(each.value for each in origin.discovered)
            lost_at = origin.discovered_lost_at or origin.lost_at
            origins.append(origin.model_copy(update={"targets": values, "inferred": True, "lost_at": lost_at}))
            all_targets.update(origin.discovered)
    targets = tuple(sorted(all_targets, key=lambda each: each.value))
    return spec.model_copy(update={"targets": targets, "origins": tuple(origins)})
