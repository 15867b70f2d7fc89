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
from controllers.api.zone import MAX_DELEGATION_TTL_S
from controllers.api.zone_tree import Servers, nearest_above, select_delegating, view_of_delegation
from kube.client import Client
from kube.errors import Forbidden
from kube.objects import Manifest
from operations.change.proposal import Proposal
from operations.change.steps import PatchZone
from operations.read.conditions import WaitState
from operations.read.glue import read_zone_class, retains_records
from operations.read.objects import StoredZone, parse_conditions, servers_of
from operations.read.published import is_secondary_or_catalog
from operations.read.reader import Reader
from operations.read.setting import DEFAULT, parse_seconds
from operations.read.store import describe_delegation, is_refused
from operations.read.values import InputError
from operations.read.waiting import wait_for
from operations.zones.lifecycle import read_future_group

TTL_FIELD: Final = "delegation-ttl"


async def with_delegation(client: Client, manifests: Sequence[Manifest], wanted: bool | None = None) -> list[Manifest]:
    """Make the new Zone at the end of `manifests` ask for a delegation. None asks only if a parent Zone can give one."""
    *classes, zone = manifests
    if wanted is None:
        new = StoredZone.parse(zone)
        wanted = not is_secondary_or_catalog(new) and await _has_parent(client, new, classes)
    return [*classes, zone | {"spec": zone["spec"] | {"delegation": {}}} if wanted else zone]


async def _has_parent(client: Client, zone: StoredZone, new_classes: Sequence[Manifest]) -> bool:
    """Return whether a parent that would delegate to the zone is one that dns-api writes to.

    Its grants need no check. Without one, only a hand-written delegation gets the Zone accepted, and that stays.
    """
    zones: list[StoredZone] = []
    with suppress(Forbidden):
        zones = await Reader(client, zone.meta.namespace).list_zones_above([zone.domain])
    if all(each.domain == zone.domain for each in zones):
        return False
    for parent in find_delegating_parents(zone, await read_future_group(client, zone, new_classes), zones):
        is_written = not is_secondary_or_catalog(parent) and not traits_of(parent.spec.provider.name).is_written_by_hand
        if is_written and not retains_records(await read_zone_class(client, parent)):
            return True
    return False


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
    return {"delegation": {} if ttl is None else {"ttl": _parse_ttl(ttl)}}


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
