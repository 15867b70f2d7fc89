"""Conversion of octoDNS's `dynamic` and `geo` records to `options.routing`."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from controllers.providers.shared.source_zone import RoutedSet, SkipError, SkipReason, SourceZone
from dns_api.operations.imports.formats.documents import is_null
from lib.zonemodel.name import WireName
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.model import name_text

type Document = Mapping[str, Any]

_DEFAULT_CHECK: Final = {"protocol": "HTTPS", "port": 443, "path": "/_dns"}
"""What octoDNS checks if a dynamic record has no `octodns.healthcheck`."""


def add_routed(source: SourceZone, owner: WireName, ttl_s: int, data: Document, defaults: Sequence[str]) -> None:
    """Add a record whose top-level values are `defaults`. Raises SkipError if no policy can express it."""
    kind, defaults = RecordType(data["type"]), list(map(_value, defaults))
    subject = f"{source.relative(owner)} {kind}"
    if "dynamic" in data:
        pools, rules = data["dynamic"]["pools"], data["dynamic"]["rules"]
        places = {geo: _pool_values(pools[rule["pool"]]) for rule in rules for geo in rule.get("geos") or ["*"]}
    else:
        places = {geo: dict.fromkeys(map(_value, values), 1) for geo, values in data["geo"].items()}
    if list(places) == ["*"]:
        routing = _failover(places["*"], _fallbacks(pools, rules[0]["pool"], defaults))
        routing["healthCheck"] = _health_check(data, name_text(owner))
        values = list(places["*"])
        source.warnings.append(f"{subject}: the manager now runs its health check; see --health-check-networks")
    else:
        members = [_place(geo, weights) for geo, weights in ({"*": dict.fromkeys(defaults, 1)} | places).items()]
        routing, values = {"geolocation": members}, [value for each in members for value in each["values"]]
        source.assumptions.append(f"{subject}: health checks, fallbacks and weights within a location are not imported")
    source.routed.append(RoutedSet(owner, kind, ttl_s, tuple(values), routing))


def _value(text: object) -> str:
    return str(text).lower().removesuffix(".")


def _pool_values(pool: Document) -> dict[str, int]:
    """Return the weight of each value that is not forced down."""
    values = {
        _value(each["value"]): int(each.get("weight", 1)) for each in pool["values"] if each.get("status") != "down"
    }
    if not values:
        raise SkipError(SkipReason.ROUTING, "a pool has no value that is up")
    return values


def _fallbacks(pools: Mapping[str, Document], first: str, defaults: Sequence[str]) -> Iterator[str]:
    seen, name = {first}, pools[first].get("fallback")
    while not is_null(name) and name not in seen:
        seen.add(str(name))
        yield from _pool_values(pools[str(name)])
        name = pools[str(name)].get("fallback")
    if len(seen) == 1:
        yield from defaults


def _failover(weights: Mapping[str, int], fallbacks: Iterator[str]) -> dict[str, Any]:
    routing: dict[str, Any] = {}
    if len(weights) > 1:  # octoDNS answers with one value of a pool.
        routing["weighted"] = [{"id": value, "value": value, "weight": weight} for value, weight in weights.items()]
    if backup := [value for value in dict.fromkeys(fallbacks) if value not in weights]:
        routing["backup"] = backup
    return routing


def _health_check(data: Document, fqdn: str) -> dict[str, Any]:
    given = _DEFAULT_CHECK | {"host": fqdn} | dict(dict(data.get("octodns", {})).get("healthcheck", {}))
    check = {"protocol": given["protocol"], "port": int(str(given["port"]))}
    if given["protocol"] == "TCP":
        return check
    has_host = not is_null(given["host"]) and "*" not in str(given["host"])
    return check | {"path": given["path"]} | ({"host": given["host"]} if has_host else {})


def _place(geo: str, weights: Mapping[str, int]) -> dict[str, Any]:
    """Convert a code such as EU, NA-US or NA-US-CA to a member of a geolocation policy."""
    if geo == "*":
        return {"id": "default", "country": "*", "values": list(weights)}
    continent, *rest = geo.split("-")
    location = dict(zip(("country", "subdivision"), rest, strict=False)) or {"continent": continent}
    return {"id": geo, **location, "values": list(weights)}
