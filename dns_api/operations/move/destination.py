"""The ZoneClass that a zone moves to, and what the zone takes over there."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import count, zip_longest
from typing import Any, Final

from controllers.api.delegation import read_dnskeys
from controllers.api.group import ZONE_CLASSES
from controllers.api.meta import NamespacedRef
from controllers.api.move import Move, MoveStep
from controllers.api.server_group import group_of_class
from controllers.api.zone_class import ZoneClass, parse_zone_class
from controllers.providers.shared.api import AdoptionMatch
from dns_api.operations.change.builder import zone_object_name
from dns_api.operations.move.places import Side, read_future
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.objects import StoredZone, parse_each
from dns_api.operations.read.providers import find_registration
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Record
from dns_api.operations.zones.lifecycle import ZoneRequest, build_zone, is_dedicated
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest
from lib.zonemodel.name import Fqdn

_CLASS_SETTINGS: Final = {
    "changeGuard": "change guard",
    "deletionProtection": "deletion protection",
    "ttl": "default and minimum TTL",
}
_HOSTED_SETTINGS: Final = {
    "dnssec": "DNSSEC settings",
    "transfer": "transfer settings",
    "negativeTTL": "negative TTL",
    "resolvers": "alias resolvers",
    "allowInternalAliasTargets": "internal alias targets",
}
_REMOTE_SETTINGS: Final = {"ownership": "ownership settings", "recordDeletionPolicy": "record deletion policy"}


@dataclass(frozen=True, slots=True)
class Destination:
    """The entry for `spec.moves`, and the ZoneClass to create for it, if any."""

    move: Move
    side: Side
    new_class: Manifest | None


async def choose_destination(reader: Reader, old: Side, records: Sequence[Record], request: ZoneRequest) -> Destination:
    """Find or generate the class that `request` describes. Raises CommandError or KubeError."""
    if request.primaries:
        raise CommandError("a zone cannot become a secondary by moving", "to publish it on that server, use rfc2136")
    zone, classes = old.zone, await _list_classes(reader, request.namespace)
    *generated, built = await build_zone(reader.client, replace(request, name=_choose_name(zone, request, classes)))
    spec = StoredZone.parse(built).spec
    move = Move(zone_class_ref=spec.zone_class_ref, provider=spec.provider)

    new_class = generated[0] if generated else None
    if new_class is not None:
        _inherit(new_class["spec"], old, is_remote=request.connection is not None)
        if not request.name_servers and not request.connection:
            _rename_default_server(new_class["spec"]["parameters"], old, records)
        if twin := _find_twin(parse_zone_class(new_class), classes, zone.domain):
            move = move.model_copy(update={"zone_class_ref": NamespacedRef(name=twin.meta.name)})
            new_class = None
    side = await read_future(reader.client, zone, move, parse_zone_class(new_class) if new_class else None)
    if request.connection:
        side = replace(side, location=request.connection.location)
    return Destination(_with_adoption(move, old, side), side, new_class)


async def _list_classes(reader: Reader, namespace: str) -> list[ZoneClass]:
    try:
        return parse_each(parse_zone_class, await reader.list_objects(ZONE_CLASSES, namespace))
    except Forbidden:
        return []


def _choose_name(zone: StoredZone, request: ZoneRequest, classes: Sequence[ZoneClass]) -> str:
    """Return a name for a new class. That of an earlier place would make the two indistinguishable."""
    taken = {each.meta.name for each in classes} | {each.zone_class_ref.name for each in zone.spec.places}
    provider = request.provider.name.partition(".")[0] if request.provider else "moved"
    stem = f"{zone.domain}-{request.server_group or provider}"
    names = (zone_object_name(Fqdn(stem if number == 1 else f"{stem}-{number}")) for number in count(1))
    return next(each for each in names if each not in taken)


def _find_twin(wanted: ZoneClass, classes: Sequence[ZoneClass], domain: str) -> ZoneClass | None:
    """Return the class that an earlier run of the same command has generated."""

    def servers_of(zone_class: ZoneClass) -> tuple[object, ...]:
        parameters = zone_class.spec.parameters or {}
        return zone_class.spec.provider, group_of_class(zone_class), parameters.get("nameServers")

    generated = (each for each in classes if is_dedicated(each, domain) and not each.deleting)
    return next((each for each in generated if servers_of(each) == servers_of(wanted)), None)


def _inherit(spec: Manifest, old: Side, *, is_remote: bool) -> None:
    """Give the spec of a generated class those of the zone's settings that its provider has."""
    if old.zone_class is None:
        return
    spec |= _select(old.zone_class.spec.dump(), _CLASS_SETTINGS)
    if is_remote:
        spec["parameters"] |= _select(old.parameters, _REMOTE_SETTINGS)
    elif is_hosted(old.zone):
        spec["parameters"] |= _select(old.parameters, _HOSTED_SETTINGS)
        # The SOA record's first field names one of the old servers.
        if soa := {name: value for name, value in old.parameters.get("soa", {}).items() if name != "mname"}:
            spec["parameters"]["soa"] = soa
    elif read_dnskeys(old.zone.provider_data):
        spec["parameters"]["dnssec"] = {"enabled": True}


def _select(values: Mapping[str, Any], settings: Mapping[str, str]) -> Manifest:
    return {name: values[name] for name in settings if name in values}


def _rename_default_server(parameters: Manifest, old: Side, records: Sequence[Record]) -> None:
    """Give the new name server a name of its own, since both places answer for a while."""
    domain, first = old.zone.domain, parameters["nameServers"][0]
    if first["name"] != f"ns1.{domain}":
        return
    used = old.name_servers | {each.fqdn for each in records}
    names = (f"ns{number}.{domain}" for number in count(1))
    parameters["nameServers"][0] = first | {"name": next(each for each in names if each not in used)}


def find_lost_settings(old: Side, new: Side) -> Iterator[str]:
    """Yield a warning for each setting of the zone's class that the destination lacks, or has with another value."""
    if old.zone_class is None or new.zone_class is None:
        yield "you cannot read both ZoneClasses, so their safeguards and signing were not compared"
        return
    settings = dict(_CLASS_SETTINGS)
    if is_hosted(old.zone):
        settings |= _HOSTED_SETTINGS
    elif not is_hosted(new.zone):
        settings |= _REMOTE_SETTINGS
    before = {**old.zone_class.spec.dump(), **old.parameters}
    after = {**new.zone_class.spec.dump(), **new.parameters}
    for name, title in settings.items():
        if before.get(name) and before[name] != after.get(name):
            reason = "has other values" if after.get(name) else "does not have that"
            yield f"the zone loses its {title}, because ZoneClass {new.zone_class.key} {reason}"


def has_same_identity(old: Side, new: Side) -> bool:
    """Return whether two places use the same account or server, so that the zone stays where it is."""
    first, second = old.zone_class, new.zone_class
    if first is None or second is None or first.spec.identity_ref is None:
        return False
    is_same_kind = (first.meta.namespace, first.spec.provider.name) == (
        second.meta.namespace,
        second.spec.provider.name,
    )
    return is_same_kind and first.spec.identity_ref == second.spec.identity_ref


def _with_adoption(move: Move, old: Side, new: Side) -> Move:
    """Adopt a zone that the destination already has, and replace its records, which may be outdated."""
    if has_same_identity(old, new):
        return move.model_copy(update={"adoption": old.zone.spec.adoption})
    registration = find_registration(move.provider.name)
    adoption = _find_kept_zone(old.zone, new)
    if registration is None or not (adoption or registration.finds_zones_by_domain):
        return move
    record_adoption = {"enabled": True, "match": AdoptionMatch.ANY.value}
    return move.model_copy(update={"adoption": adoption, "record_adoption": record_adoption})


def _find_kept_zone(zone: StoredZone, new: Side) -> Manifest | None:
    """Return the adoption with which the zone last left the destination, unless it was deleted there."""
    for place, successor in reversed(list(zip_longest(zone.spec.places, zone.spec.moves or ()))):
        if place.zone_class_ref.resolve_key(zone.meta.namespace) != new.zone.class_key:
            continue
        departure = place if isinstance(place, Move) and place.step is MoveStep.CANCEL else successor
        was_deleted = departure is not None and departure.delete_records and deletes_zones(new)
        return None if was_deleted else place.adoption
    return None


def deletes_zones(side: Side) -> bool:
    return side.parameters.get("zoneDeletionPolicy") == "Delete"
