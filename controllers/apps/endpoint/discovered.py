"""Replace the targets from a `target` annotation with the source's own addresses.

Suppose that an Ingress has the address 10.0.0.5 in its status, and a `target` annotation that leads to a Cloudflare
Tunnel. The EndpointRecordSet has the tunnel as its target, and records 10.0.0.5 as the origin's `discovered` address.
An internal Zone with `spec.sources.ignoreTargetAnnotations` publishes 10.0.0.5 instead of the tunnel.
"""

from collections.abc import Sequence
from typing import Final

from controllers.api.endpoint import EndpointTarget, HostnameSpec, Origin
from controllers.api.zone_sources import SourceKind

DECLARING_KINDS: Final = frozenset({SourceKind.DNS_ENDPOINT, SourceKind.ENDPOINT_RECORD_SET})
"""The kinds of source that declare targets in their spec, and not in a `target` annotation."""


def own_targets(origin: Origin, targets: tuple[EndpointTarget, ...]) -> tuple[EndpointTarget, ...]:
    """Return the targets that belong to one origin of a hostname, such as one Gateway of a route.

    If `origin.targets` is unset, the origin has all of the hostname's targets. If it is empty, the origin has none.
    """
    if origin.targets is None:
        return targets
    values = set(origin.targets)
    return tuple(each for each in targets if each.value in values)


def is_discovery_unknown(spec: HostnameSpec, origins: Sequence[Origin]) -> bool:
    """Return whether the targets may come from a `target` annotation, and the source's own addresses are unknown.

    That is the case in an EndpointRecordSet from an earlier version of dns-api, which did not record `discovered`.
    """
    if not origins:
        return bool(spec.targets)
    annotated = (each for each in origins if not each.inferred and each.kind not in DECLARING_KINDS)
    return any(each.discovered is None and own_targets(each, spec.targets or ()) for each in annotated)


def with_discovered_targets(spec: HostnameSpec) -> HostnameSpec:
    """Return `spec` with the source's own addresses in place of the targets that come from a `target` annotation."""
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


def with_internal_targets(spec: HostnameSpec) -> HostnameSpec:
    """Return `spec` with a Node's internal addresses in place of its external ones. A `target` annotation stays."""
    match spec.origins:
        case (origin,) if origin.internal and origin.inferred:
            with_all_targets = origin.model_copy(update={"targets": None})
            return spec.model_copy(update={"targets": origin.internal, "origins": (with_all_targets,)})
        case _:
            return spec
