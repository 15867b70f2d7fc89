"""The automatic delegation of a zone in its parent Zone."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final

from controllers.api.condition import AdvisoryType, ConditionStatus, Reason
from controllers.api.delegation import DELEGATION_FINALIZER, read_delegation_ttl_s
from controllers.api.group import ZONES
from controllers.api.server_group import is_private
from controllers.api.traits import traits_of
from controllers.api.zone import MAX_DELEGATION_TTL_S, skips_public_parents
from controllers.api.zone_class import parse_zone_class
from controllers.api.zone_sources import is_private_address
from controllers.api.zone_tree import Servers, nearest_above, select_delegating, view_of_delegation
from kube.client import Client
from kube.errors import Forbidden
from kube.objects import Manifest, ObjectKey
from kube.text import format_list
from operations.change.proposal import Proposal
from operations.change.records import ADDRESSES
from operations.change.steps import PatchZone
from operations.output.notices import warn
from operations.read.apex import is_hosted
from operations.read.conditions import WaitState
from operations.read.connection import RFC2136
from operations.read.glue import header_of, read_glue, read_zone_class, retains_records
from operations.read.objects import StoredZone, may_be_public, parse_conditions, servers_of
from operations.read.published import is_secondary_or_catalog
from operations.read.reader import Reader
from operations.read.setting import DEFAULT, parse_seconds
from operations.read.store import describe_delegation, is_refused, list_records
from operations.read.values import InputError
from operations.read.waiting import wait_for
from operations.zones.lifecycle import read_future_group
from zonemodel.name import with_ancestors

TTL_FIELD: Final = "delegation-ttl"
_LOCAL_DOMAINS: Final = frozenset({"localhost", "local", "home.arpa", "internal", "lan", "home", "corp"})
"""Domains that the Internet does not resolve: those of RFC 6761, 6762 and 8375, and the usual names of private networks."""


async def with_delegation(client: Client, manifests: Sequence[Manifest], wanted: bool | None = None) -> list[Manifest]:
    """Make the new Zone at the end of `manifests` ask for a delegation. None asks only if a parent Zone can give one."""
    *classes, zone = manifests
    delegation: Manifest | None = {} if wanted else None
    if wanted is None:
        delegation = await _choose_delegation(client, StoredZone.parse(zone), classes)
    return [*classes, zone if delegation is None else zone | {"spec": zone["spec"] | {"delegation": delegation}}]


async def _choose_delegation(client: Client, zone: StoredZone, new_classes: Sequence[Manifest]) -> Manifest | None:
    """Return the default `spec.delegation` of a new Zone, or None if no parent should delegate to the Zone."""
    if is_secondary_or_catalog(zone):
        return None
    parents = await _find_writable_parents(client, zone, new_classes)
    if not parents:
        return None
    cause = await _explain_unreachable(client, zone, new_classes)
    if not cause:
        return {}
    public = list(filter(may_be_public, parents))
    if public:
        problem = f"{zone.domain} is not delegated in the public zone {public[0].domain}"
        warn(f"{problem}, because {cause}; to delegate anyway, run `dns-api zone set {zone.domain} --delegate`")
    # The setting also applies to a public parent that is created or imported later.
    return {"skipPublicParents": True} if len(public) < len(parents) else None


async def _find_writable_parents(client: Client, zone: StoredZone, new_classes: Sequence[Manifest]) -> list[StoredZone]:
    """Return the parents that would delegate to the zone, and that dns-api writes to.

    Their grants need no check. Without one, only a hand-written delegation gets the Zone accepted, and that stays.
    """
    zones: list[StoredZone] = []
    with suppress(Forbidden):
        zones = await Reader(client, zone.meta.namespace).list_zones_above([zone.domain])
    if all(each.domain == zone.domain for each in zones):
        return []
    writable = []
    for parent in find_delegating_parents(zone, await read_future_group(client, zone, new_classes), zones):
        is_written = not is_secondary_or_catalog(parent) and not traits_of(parent.spec.provider.name).is_written_by_hand
        if is_written and not retains_records(await read_zone_class(client, parent)):
            writable.append(parent)
    return writable


async def _explain_unreachable(client: Client, zone: StoredZone, new_classes: Sequence[Manifest]) -> str:
    """Return why the Internet may not reach the name servers of a new zone, or empty text if nothing suggests that."""
    new_class = next((each for each in new_classes if ObjectKey.parse(each) == zone.class_key), None)
    zone_class = parse_zone_class(new_class) if new_class else await read_zone_class(client, zone)
    # An RFC 2136 server reports its addresses only once the Zone exists, and another team's class cannot be read.
    if zone.spec.provider.name == RFC2136.name or (is_hosted(zone) and zone_class is None):
        return "the addresses of its name servers may be private"
    header = header_of(zone_class, zone.domain)
    unreachable = []
    for server in header.name_servers if header else ():
        addresses = server.addresses or await _look_up_addresses(client, zone, server.name)
        is_local_name = not _LOCAL_DOMAINS.isdisjoint(with_ancestors([server.name]))
        if is_local_name or any(map(is_private_address, addresses)):
            unreachable.append(server.name)
    return f"the Internet cannot reach {format_list(unreachable, 3)}" if unreachable else ""


async def _look_up_addresses(client: Client, zone: StoredZone, name: str) -> list[str]:
    """Return the addresses that the Zones which the user can read publish at a name."""
    reader, found = Reader(client, zone.meta.namespace), list[str]()
    with suppress(Forbidden):
        for each in await reader.list_zones_above([name]):
            records = [*await list_records(client, [each], reader.namespace), *(await read_glue(client, each)).values()]
            found += (
                value
                for record in records
                if record.fqdn == name and record.type in ADDRESSES
                for value in record.values
            )
    return found


def find_delegating_parents(new: StoredZone, group: str, zones: Sequence[StoredZone]) -> list[StoredZone]:
    """Return those of `zones` in which the manager would delegate to a new Zone of a server group."""
    servers = partial(servers_of, group_if_unreadable=group)  # Another team's Zone may be in the same view.

    def accepted_at(domain: str) -> list[StoredZone]:
        return [each for each in zones if each.domain == domain and not is_refused(each)]

    parents = list(nearest_above(new.domain, accepted_at, lambda each: servers(each).group))
    siblings = (each for each in accepted_at(new.domain) if each.meta.namespace == new.meta.namespace)
    views = {servers(each).view(view_of_delegation(each)) for each in siblings}
    return select_delegating(parents, servers, Servers.of_zone(new, group), views)


async def propose_delegation(
    client: Client, zone: StoredZone, *, enabled: bool | None, ttl: str | None, force: bool
) -> Proposal:
    """Propose to turn the automatic delegation on or off, or to set its TTL. Raises CommandError or KubeError."""
    step = await PatchZone.build(client, zone, build_delegation_patch(zone, enabled=enabled, ttl=ttl), force=force)
    if enabled is False:
        removal = f"The generated NS and glue records of {zone.domain} will be removed from its parent zone."
        return step.propose([removal, "Without NS records there, the zone may stop resolving."])
    step = replace(step, until=wait_for_delegation)
    return step.propose([f"The NS, glue and DS records of {zone.domain} will be maintained in its parent zone."])


def build_delegation_patch(zone: StoredZone, *, enabled: bool | None, ttl: str | None) -> Manifest:
    """Return the spec patch for a Zone. None leaves a setting as it is. Raises InputError."""
    domain = zone.domain
    if zone.spec.catalog:
        raise InputError("delegation", f"{domain} is a catalog zone, which is never delegated")
    if enabled and is_private(zone.provider_data):
        raise InputError("delegation", f"{domain} is a private zone, which its VPCs reach without a delegation")
    if not (enabled or (enabled is None and zone.spec.delegation is not None)):
        if ttl:
            raise InputError(TTL_FIELD, f"{domain} is not delegated automatically; turn that on to set its TTL")
        return {"delegation": None}
    delegation: Manifest = {} if ttl is None else {"ttl": _parse_ttl(ttl)}
    if enabled and skips_public_parents(zone):
        delegation["skipPublicParents"] = None  # The user now asks for the delegation that the default left out.
    return {"delegation": delegation}


def _parse_ttl(text: str) -> int | None:
    if text in ("", DEFAULT):
        return None
    try:
        ttl_s = parse_seconds(text)
    except ValueError as error:
        raise InputError(TTL_FIELD, f"{text!r} is not a valid TTL; {error}") from None
    if not 1 <= ttl_s <= MAX_DELEGATION_TTL_S:
        raise InputError(TTL_FIELD, f"{text!r} is not a valid TTL; enter a duration from one second to one week")
    return ttl_s


def is_delegated_by_hand(zone: StoredZone) -> bool:
    delegated = zone.condition(AdvisoryType.DELEGATED)
    return delegated is not None and delegated.reason == Reason.MANUALLY_DELEGATED


def has_automatic_delegation(zone: StoredZone) -> bool:
    """Return whether resolvers may have a delegation that dns-api generated for a Zone."""
    return DELEGATION_FINALIZER in zone.meta.finalizers


def removal_wait_s(zone: StoredZone) -> int:
    """Return how long resolvers can use a Zone's automatic delegation after its removal, or 0 if it has none."""
    return read_delegation_ttl_s(zone.meta.annotations) if has_automatic_delegation(zone) else 0


async def wait_for_delegation(client: Client, zone: StoredZone, timeout_s: float) -> list[str]:
    """Wait until the parent delegates to a Zone. Returns a message if it does not."""

    def check(obj: Manifest | None) -> WaitState:
        found = parse_conditions(obj or {}).find_current(AdvisoryType.DELEGATED)
        if obj is None or found is None:
            return WaitState(False, "the manager has not reported on its delegation", terminal=obj is None)
        message = describe_delegation(StoredZone.parse(obj))
        return WaitState(found.status is ConditionStatus.TRUE, message, terminal=found.status is ConditionStatus.FALSE)

    return await wait_for(client, ZONES, [zone.manifest], check, timeout_s)
