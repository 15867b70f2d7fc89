"""Apply a Zone's `spec.sources.defaults`, such as a TTL, to the hostnames that sources request in that Zone."""

from typing import Any

from controllers.api.endpoint import EndpointOptions, EndpointTarget, HostnameSpec, RoutingSet, TargetType
from controllers.api.proxy import has_service_label
from controllers.api.zone import Zone
from controllers.api.zone_sources import ALL_SOURCES, NO_DEFAULTS, AddressFamily, SourceDefaults
from controllers.apps.endpoint.routing import has_own_options
from lib.base.address import is_address
from lib.base.private import is_private_address


def defaults_of(zone: Zone) -> SourceDefaults:
    return (zone.spec.sources or ALL_SOURCES).defaults or NO_DEFAULTS


def default_targets(zone: Zone) -> tuple[EndpointTarget, ...]:
    return tuple(map(_parse_target, sorted(set(defaults_of(zone).targets or ()))))


def _parse_target(value: str) -> EndpointTarget:
    return EndpointTarget(type=TargetType.IP_ADDRESS if is_address(value) else TargetType.HOSTNAME, value=value)


def apply_defaults(spec: HostnameSpec, zone: Zone) -> HostnameSpec:
    """Return `spec` with the Zone's default for each option that none of the hostname's sources has set.

    Backup addresses of a family that the Zone's defaults do not allow are removed as well.
    """
    defaults = defaults_of(zone)
    if defaults is NO_DEFAULTS:
        return spec
    # Do not apply the default for `alias` at the apex. The apex cannot have a CNAME, so the provider's conversion
    # chooses the record type there.
    takes_alias = spec.hostname != zone.spec.domain_name and not (defaults.alias and spec.options.ignore_default_alias)
    options = fill_options(
        spec.options, ttl=defaults.ttl, alias=defaults.alias if takes_alias else None, alias_type=_alias_type(defaults)
    )
    if defaults.proxied is False or _can_be_proxied(spec):
        options = _fill(options, {"proxied": defaults.proxied})
    if options.routing is not None and options.routing.backup:
        backup = tuple(each for each in options.routing.backup if is_of_allowed_family(each, defaults))
        options = options.model_copy(update={"routing": options.routing.model_copy(update={"backup": backup or None})})
    return spec.model_copy(update={"options": options})


def is_of_allowed_family(target: EndpointTarget, defaults: SourceDefaults) -> bool:
    return target.type is TargetType.HOSTNAME or defaults.allows_family_of(target.value)


def fill_options(options: EndpointOptions, **values: Any) -> EndpointOptions:
    """Fill the unset fields of `options` from `values`, also in routing sets that have their own options."""
    routing = options.routing
    # If no routing set has options of its own, the conversion gives all sets the hostname's options, so the sets need
    # no change. Otherwise, the conversion uses only each set's options, so the values must be filled in there too.
    if routing is not None and routing.sets and has_own_options(routing.sets):
        routing = routing.model_copy(update={"sets": tuple(_fill(each, values) for each in routing.sets)})
    return _fill(options, values).model_copy(update={"routing": routing})


def _fill[Settings: (EndpointOptions, RoutingSet)](settings: Settings, values: dict[str, Any]) -> Settings:
    return settings.model_copy(update={name: each for name, each in values.items() if getattr(settings, name) is None})


def _alias_type(defaults: SourceDefaults) -> str | None:
    families = set(defaults.address_families or ())
    if len(families) != 1:
        return None
    return "A" if AddressFamily.IPV4 in families else "AAAA"


def _can_be_proxied(spec: HostnameSpec) -> bool:
    """Return whether a Zone's default `proxied: true` applies to a hostname."""
    if has_service_label(spec.hostname):
        return False
    # Cloudflare cannot proxy private addresses. If public and private targets are mixed, ask for the proxy anyway. An
    # error from Cloudflare is better than publishing a public address that the proxy was meant to hide.
    return any(each.type is TargetType.HOSTNAME or not is_private_address(each.value) for each in spec.targets or ())
