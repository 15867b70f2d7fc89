"""Remove from a source's request the settings that do not apply to a Zone's provider.

One source can be published at several providers. Suppose that an Ingress has a Route 53 latency annotation, and is
published in a public Zone at Route 53 and in an internal hosted Zone. The hosted provider has no latency routing, so
the internal Zone gets plain records instead of failing. Likewise, an invalid annotation blocks changes only in the
Zones whose provider would act on that annotation.
"""

from controllers.api.endpoint import MAX_TARGETS, EndpointRouting, HostnameSpec, RoutingSet, TargetType
from controllers.api.proxy import has_no_proxy, is_tunnel
from controllers.api.traits import SettingScope, traits_of
from controllers.api.zone import Zone


def _scopes_of(zone: Zone) -> frozenset[SettingScope]:
    return traits_of(zone.spec.provider.name).setting_scopes


def find_unusable(spec: HostnameSpec, zone: Zone) -> str | None:
    """Return the message for an invalid or unsupported annotation that the Zone's provider would act on, if any."""
    return next((each.message for each in spec.options.unusable or () if each.scope in _scopes_of(zone)), None)


def without_unusable(spec: HostnameSpec) -> HostnameSpec:
    if spec.options.unusable is None:
        return spec
    return spec.model_copy(update={"options": spec.options.model_copy(update={"unusable": None})})


def without_tunnel_sets(spec: HostnameSpec, zone: Zone) -> HostnameSpec:
    """Drop the routing sets whose target is a Cloudflare Tunnel, if the Zone's provider has no proxy to reach a tunnel.

    If all sets lead to a tunnel, the spec is returned unchanged.
    """
    routing = spec.options.routing
    if routing is None or not routing.sets or not has_no_proxy(zone.spec.provider.name):
        return spec
    sets = tuple(each for each in routing.sets if not any(is_tunnel(target.value) for target in each.targets or ()))
    if not sets or sets == routing.sets:
        return spec
    # If the sets have hostname targets, `spec.targets` lists only one of those hostnames. If that was the tunnel, use
    # the targets of the first remaining set.
    targets = tuple(each for each in spec.targets or () if not is_tunnel(each.value)) or sets[0].targets or spec.targets
    return _with_routing(spec, routing.model_copy(update={"sets": sets})).model_copy(update={"targets": targets})


def without_foreign_routing(spec: HostnameSpec, zone: Zone) -> HostnameSpec:
    """Drop the routing settings that the Zone's provider does not support, as external-dns does.

    A provider with all routing policies, such as Route 53, keeps everything. A provider that supports only weights
    keeps weighted sets, without their Route 53 health check IDs. In all other cases, the sets become plain records.
    """
    routing, scopes = spec.options.routing, _scopes_of(zone)
    if routing is None or not routing.sets or SettingScope.ROUTING_POLICIES in scopes:
        return spec
    if SettingScope.WEIGHTS in scopes and any(each.weight is not None for each in routing.sets):
        sets = tuple(each.model_copy(update={"health_check_id": None}) for each in routing.sets)
        return _with_routing(spec, routing.model_copy(update={"sets": sets}))

    plain = _with_routing(spec, routing.model_copy(update={"sets": None}))
    # Plain records get equal shares of the traffic, so leave out the sets with weight 0 and the failover secondaries.
    # If the source has only such sets, make it a standby, which is published only if no other source has targets.
    active = [each for each in routing.sets if not _is_idle(each)]
    if not active:
        return plain.model_copy(update={"standby": True})
    if not all(each.targets for each in active):
        return plain
    targets = tuple(dict.fromkeys(target for each in active for target in each.targets or ()))
    addresses = tuple(each for each in targets if each.type is TargetType.IP_ADDRESS)
    return plain.model_copy(update={"targets": addresses[:MAX_TARGETS] or targets[:1]})


def _is_idle(member: RoutingSet) -> bool:
    return member.weight == 0 or member.role == "Secondary"


def _with_routing(spec: HostnameSpec, routing: EndpointRouting) -> HostnameSpec:
    options = spec.options.model_copy(update={"routing": None if routing == EndpointRouting() else routing})
    return spec.model_copy(update={"options": options})
