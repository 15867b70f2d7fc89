"""The forward zones that a reverse zone takes its PTR records from."""

from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from controllers.api.group import ZONE_UNITS
from controllers.api.zone_unit import parse_zone_unit, select_active
from controllers.derived.forward_zones import Origins, select_forward_zones
from dns_api.operations.input.values import InputError
from dns_api.operations.read.objects import StoredZone, parse_each
from dns_api.operations.read.reader import fetch_zones
from dns_api.operations.read.store import require_writable
from dns_api.operations.read.views import NONE
from dns_api.operations.zones.source_settings import ALL
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest
from lib.zonemodel.reverse import is_reverse_domain

FIELD: Final = "reverse-from"
"""The name of the flag and of the form field."""


def format_forward_zones(zone: StoredZone) -> list[str]:
    """Return a Zone's selection in the form that `build_reverse_patch` accepts."""
    reverse = zone.manifest["spec"].get("reverse")
    return [NONE] if reverse is None else list(reverse.get("zones") or [ALL])


def describe_forward_zones(zone: StoredZone) -> str:
    """Return the selection for people. It is empty for a zone that is not a reverse zone."""
    if not is_reverse_domain(zone.domain):
        return ""
    texts = format_forward_zones(zone)
    if texts == [ALL]:
        return "from the addresses in all zones of this view"
    return "off" if texts == [NONE] else f"from the addresses in {', '.join(texts)}"


async def build_reverse_patch(client: Client, zone: StoredZone, texts: Sequence[str]) -> Manifest:
    """Return the spec patch that selects `all`, `none`, or Zones by name or domain. Raises CommandError."""
    if list(texts) in ([], [NONE]):
        return {"reverse": None}
    require_writable(zone)
    if not is_reverse_domain(zone.domain):
        raise InputError(FIELD, f"{zone.domain} is not a reverse zone; change that of the network")
    if list(texts) == [ALL]:
        return {"reverse": {"zones": None}}
    if ALL in texts or NONE in texts:
        raise InputError(FIELD, f"{ALL} and {NONE} cannot be combined with other zones")
    namespace = zone.meta.namespace
    neighbors = await fetch_zones(client, namespace)
    patch = {"reverse": {"zones": list(dict.fromkeys(_find_name(neighbors, each, namespace) for each in texts))}}
    with suppress(Forbidden):  # The Zone then gets an Event instead.
        units = parse_each(parse_zone_unit, (await client.list(ZONE_UNITS, namespace=namespace)).items)
        edited = StoredZone.parse(zone.manifest | {"spec": zone.manifest["spec"] | patch})
        # The classes may be unreadable, so the controller has the last word on a zone that has left a hosted one.
        origins = Origins({each.key: each for each in neighbors}.get, lambda _: None, has_pointers=lambda _: True)
        selection = select_forward_zones(edited, [each for each in select_active(units) if not each.spec.part], origins)
        if selection is not None and selection.problems:
            raise InputError(FIELD, selection.problems[0].replace(" in spec.reverse.zones", ""))
    return patch


def _find_name(zones: Sequence[StoredZone], text: str, namespace: str) -> str:
    wanted = text.removeprefix(f"{namespace}/").removesuffix(".").lower()
    if any(each.meta.name == wanted for each in zones):
        return wanted
    names: list[str] = [each.meta.name for each in zones if each.domain == wanted]
    if not names:
        raise InputError(FIELD, f"{text} is not a zone in the namespace of the reverse zone; create it there first")
    if len(names) > 1:
        raise InputError(FIELD, f"several Zones have the domain {text}; choose one of {', '.join(names)}")
    return names[0]
