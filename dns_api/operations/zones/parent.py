"""The automatic delegation of a zone in its parent Zone."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain
from typing import Final

from controllers.api.condition import AdvisoryType, ConditionStatus, Reason
from controllers.api.delegation import DELEGATION_FINALIZER, read_delegation_ttl_s
from controllers.api.group import ZONES
from controllers.api.server_group import group_of_class
from controllers.api.traits import traits_of
from controllers.api.zone import MAX_DELEGATION_TTL_S, AutomaticDelegation, ReachableFrom
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_tree import (
    Servers,
    are_private_servers,
    declared_reach,
    find_local_address,
    is_moving_to_cloud,
    nearest_above,
    select_delegating,
    view_of_delegation,
)
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.records import ADDRESSES
from dns_api.operations.change.setting import parse_seconds
from dns_api.operations.change.steps import PatchZone
from dns_api.operations.input.reach import format_reach, parse_reach
from dns_api.operations.input.values import DEFAULT, InputError
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import warn
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.conditions import WaitState
from dns_api.operations.read.connection import RFC2136
from dns_api.operations.read.glue import header_of, read_glue, read_zone_class, retains_records
from dns_api.operations.read.objects import StoredZone, parse_conditions, publishes_to_internet, servers_of
from dns_api.operations.read.published import is_secondary_or_catalog
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import describe_delegation, is_refused, list_records
from dns_api.operations.read.waiting import wait_for
from lib.base.private import is_private_address
from lib.base.text import format_list
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest
from lib.zonemodel.name import is_at_or_below

TTL_FIELD: Final = "delegation-ttl"


@dataclass(frozen=True, slots=True)
class _Child:
    """What a command can find out about a Zone before it asks for a delegation.

    Attributes:
        servers: The Zone's name servers, as the manager will see them once the Zone has `spec.delegation`.
        addresses: The known addresses of each hosted name server, or None if the user cannot see the name servers yet.
        parents: The Zones that dns-api writes to, and that would delegate to the Zone if the Zone were not private.
    """

    zone: StoredZone
    servers: Servers
    addresses: Mapping[str, Sequence[str]] | None
    parents: Sequence[StoredZone]

    @classmethod
    async def read(cls, client: Client, zone: StoredZone, zone_class: ZoneClass | None) -> _Child:
        delegation = zone.spec.delegation or AutomaticDelegation()
        asking = replace(zone, spec=zone.spec.model_copy(update={"delegation": delegation}))
        servers = Servers.of_zone(asking, group_of_class(zone_class), zone_class)
        parents = await _find_writable_parents(client, zone, servers)
        addresses = await _read_addresses(client, zone, zone_class) if parents else {}
        return cls(zone, servers, addresses, parents)

    @property
    def local_glue(self) -> str | None:
        """A loopback or link-local address that a parent would get as glue."""
        inside = (each for name, each in (self.addresses or {}).items() if is_at_or_below(name, self.zone.domain))
        return find_local_address(chain.from_iterable(inside))

    def stays_out_of(self, parent: StoredZone) -> bool:
        """Return whether this zone is private, and the parent is public or is moving to a public cloud."""
        return self.servers.stays_out_of(servers_of(parent)) or (self.servers.is_private and is_moving_to_cloud(parent))

    def explain_risk(self, parent: StoredZone) -> str:
        """Return why a parent should get the delegation only if the user asks for it, or "" if there is no such risk."""
        servers, is_public = servers_of(parent), publishes_to_internet(parent)
        is_undeclared = servers.reachable_from is None and servers.provider != self.servers.provider
        if servers.is_inferred and servers.are_shared_with(self.servers):
            return ""  # These name servers answer from the child anyway.
        if self.local_glue and (is_public or is_undeclared):
            return f"resolvers on other machines cannot reach its name server at {self.local_glue}"
        is_unknown = is_undeclared and (servers.is_undecided or not parent.is_readable)
        if not (is_public or is_unknown) or self.servers.is_certainly_public or self.servers == servers:
            return ""
        if self.addresses is None:
            return "the addresses of its name servers may be private"
        private = [name for name, addresses in self.addresses.items() if _has_private_address(name, addresses)]
        return f"the Internet cannot reach {format_list(private, 3)}" if private else ""


def _has_private_address(name: str, addresses: Sequence[str]) -> bool:
    return are_private_servers({name: addresses}) or any(map(is_private_address, addresses))


async def choose_delegation(
    client: Client, zone: StoredZone, zone_class: ZoneClass | None, wanted: bool | None
) -> Manifest:
    """Return `spec.delegation` and the default `spec.reachableFrom` of a new Zone. Raises CommandError or KubeError.

    If `wanted` is None, the Zone asks for a delegation if some parent can give one, and no parent would get name servers that its clients
    cannot reach. A Zone without a parent gets neither field, so that a trial on one machine can later move to a cloud.
    """
    if wanted is False or (wanted is None and is_secondary_or_catalog(zone)):
        return {}
    child = await _Child.read(client, zone, zone_class)
    if wanted:
        if not child.servers.is_private:  # A private Zone leaks nothing while it waits for a parent that may delegate.
            _require_delegable(child)
        return {"delegation": {}}

    fields: Manifest = {}
    if _is_private_by_default(child):
        # The manager's default would end as soon as the Zone asks for a delegation. The field keeps the zone out of
        # every public parent, including a parent that is created later.
        fields["reachableFrom"] = ReachableFrom.PRIVATE_NETWORK.value
        child = replace(
            child, servers=replace(child.servers, reachable_from=ReachableFrom.PRIVATE_NETWORK, is_inferred=False)
        )
    if zone.spec.reachable_from is None:
        _warn_of_skipped_parents(child)

    candidates = [each for each in child.parents if not child.stays_out_of(each)]
    for parent in candidates:
        if risk := child.explain_risk(parent):
            kind = "public zone" if publishes_to_internet(parent) else "zone"
            warn(
                f"{zone.domain} is not delegated in the {kind} {parent.domain}, because {risk}; "
                f"{_advise(child, parent)}{_if_on_lan(parent)}"
            )
            return fields
    if candidates:
        fields["delegation"] = {}
    return fields


def _is_private_by_default(child: _Child) -> bool:
    """Return whether the addresses of a new Zone's name servers show that only a private network can reach the zone."""
    if child.servers.is_private or child.servers.is_certainly_public or not are_private_servers(child.addresses or {}):
        return False
    # Behind NAT, a public zone has name servers with private addresses. A child that lists the same servers is not private.
    public = (each for each in child.parents if servers_of(each).is_public and servers_of(each) == child.servers)
    return not any(set(each.status.name_servers).issuperset(child.addresses or ()) for each in public)


def _warn_of_skipped_parents(child: _Child) -> None:
    for parent in filter(child.stays_out_of, child.parents):
        problem = f"{child.zone.domain} is not delegated in the public zone {parent.domain}"
        cause = f"the Internet cannot reach {format_list(list(child.addresses or ()), 3)}"
        warn(
            f"{problem}, because {cause}; let the resolvers of your network forward the domain instead{_if_on_lan(parent)}"
        )


def _if_on_lan(parent: StoredZone) -> str:
    """Return a further piece of advice if a parent refuses something only because it is public by default."""
    if not servers_of(parent).is_inferred or is_moving_to_cloud(parent):
        return ""
    declare = f"dns-api zone set {parent.key} --reachable-from private-network"
    return f"; if only your network can query {parent.domain} too, run `{declare}`"


def _advise(child: _Child, parent: StoredZone) -> str:
    """Return the ways to end a risk that `_Child.explain_risk` has found."""
    command = f"dns-api zone set {child.zone.key}"
    if parent.is_readable and not publishes_to_internet(parent):
        declare = f"dns-api zone set {parent.key} --reachable-from internet"
        return f"if that zone is public, run `{declare}`; to delegate anyway, run `{command} --delegate`"
    if child.local_glue and publishes_to_internet(parent):
        return "give the zone name servers that the Internet can reach, and then turn delegation on"
    if child.servers.is_private:
        return f"let the resolvers of your network forward the domain; to delegate anyway, run `{command} --delegate`"
    return (
        f"if only your network uses the zone, run `{command} --reachable-from private-network`; "
        f"to delegate anyway, run `{command} --delegate`"
    )


async def _find_writable_parents(client: Client, zone: StoredZone, servers: Servers) -> list[StoredZone]:
    """Return the parents that dns-api writes to, and that would delegate to the zone if the zone were not private.

    Their grants need no check. Without one, only a hand-written delegation gets the Zone accepted, and that stays.
    """
    zones: list[StoredZone] = []
    with suppress(Forbidden):
        zones = await Reader(client, zone.meta.namespace).list_zones_above([zone.domain])
    writable = []
    for parent in find_delegating_parents(zone, replace(servers, reachable_from=None), zones):
        is_written = not is_secondary_or_catalog(parent) and not traits_of(parent.spec.provider.name).is_written_by_hand
        if is_written and not retains_records(await read_zone_class(client, parent)):
            writable.append(parent)
    return writable


async def _read_addresses(
    client: Client, zone: StoredZone, zone_class: ZoneClass | None
) -> dict[str, Sequence[str]] | None:
    """Return the addresses of each name server of a hosted zone, or None if a zone's name servers cannot be seen."""
    # An RFC 2136 server reports its addresses only once the Zone exists, and another team's class cannot be read.
    if zone.spec.provider.name == RFC2136.name or (is_hosted(zone) and zone_class is None):
        return None
    header = header_of(zone_class, zone.domain)
    servers = header.name_servers if header else ()
    return {each.name: each.addresses or await _look_up_addresses(client, zone, each.name) for each in servers}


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


def find_delegating_parents(new: StoredZone, own: Servers, zones: Sequence[StoredZone]) -> list[StoredZone]:
    """Return those of `zones` in which the manager would delegate to a new Zone on the name servers `own`."""
    servers = partial(servers_of, group_if_unreadable=own.group)  # Another team's Zone may be in the same view.

    def accepted_at(domain: str) -> list[StoredZone]:
        return [each for each in zones if each.domain == domain and not is_refused(each)]

    parents = list(nearest_above(new.domain, accepted_at, lambda each: servers(each).group))
    siblings = (each for each in accepted_at(new.domain) if each.meta.namespace == new.meta.namespace)
    views = {servers(each).view(view_of_delegation(each)) for each in siblings}
    return select_delegating(parents, servers, own, views)


async def propose_delegation(
    client: Client, zone: StoredZone, *, enabled: bool | None, ttl: str | None, reach: str | None = None, force: bool
) -> Proposal:
    """Propose to change the automatic delegation, its TTL, or where the zone is reachable from.

    None leaves a setting as it is. Raises CommandError or KubeError.
    """
    patch = build_delegation_patch(zone, enabled=enabled, ttl=ttl)
    if reach is not None:
        patch["reachableFrom"] = parse_reach(reach)
    zone_class, notes = await read_zone_class(client, zone), list[str]()
    is_declared_private = declared_reach(zone) is not None and servers_of(zone).is_private
    if (
        enabled
        and reach is None
        and is_declared_private
        and _has_only_public_parents(await _Child.read(client, zone, zone_class))
    ):
        # No parent would delegate to a private zone, so the request can only mean that the zone is no longer private.
        patch["reachableFrom"] = None
    step = await PatchZone.build(client, zone, _replace_skip_public_parents(zone, patch), force=force)
    step = step.showing("Automatic delegation", lambda each: "off" if each.spec.delegation is None else "on")
    step = step.showing("Delegation TTL", _format_ttl)
    step = step.showing("Reachable from", lambda each: format_reach(declared_reach(each)))
    if enabled:
        _require_delegable(await _Child.read(client, step.result, zone_class))
    if enabled is False:
        notes.append(f"The generated NS and glue records of {zone.domain} will be removed from its parent zone.")
        notes.append("Without NS records there, the zone may stop resolving.")
    elif enabled or ttl is not None:
        step = replace(step, until=wait_for_delegation)
    return step.propose(notes)


def _replace_skip_public_parents(zone: StoredZone, patch: Manifest) -> Manifest:
    """Complete a patch of a Zone that is private through `spec.delegation.skipPublicParents`.

    That field would otherwise outlast a reset of `spec.reachableFrom`, or disappear together with `spec.delegation`.
    """
    if not patch or zone.spec.delegation is None or not zone.spec.delegation.skip_public_parents:
        return patch
    delegation = patch.get("delegation", {})
    without_field = None if delegation is None else delegation | {"skipPublicParents": None}
    return {"reachableFrom": declared_reach(zone)} | patch | {"delegation": without_field}


def _has_only_public_parents(child: _Child) -> bool:
    """Return whether a zone has parents, and none of them delegates to it or would do so while it is private."""
    is_delegated = parse_conditions(child.zone.manifest).is_true(AdvisoryType.DELEGATED)
    return bool(child.parents) and not is_delegated and all(map(child.stays_out_of, child.parents))


def _require_delegable(child: _Child) -> None:
    """Raise CommandError if a zone has only public parents, and the manager would refuse the delegation in each.

    Saving the request would do harm: a Zone that asks for a delegation is no longer private by default.
    """
    if not child.parents or not all(map(publishes_to_internet, child.parents)):
        return
    if has_automatic_delegation(child.zone) and not any(servers_of(each).is_certainly_public for each in child.parents):
        return  # A parent that is public only by default keeps the delegations that it has.
    problem = f"the public zone {child.parents[0].domain} cannot delegate {child.zone.domain}"
    if child.local_glue and not all(
        servers_of(each).is_inferred and servers_of(each) == child.servers for each in child.parents
    ):
        fix = "give the zone name servers that the Internet can reach, or let your resolvers forward the domain"
        raise CommandError(
            f"{problem} to a name server at {child.local_glue}", fix, cli_fix=fix + _if_on_lan(child.parents[0])
        )
    if all(map(child.stays_out_of, child.parents)):
        fix = "to publish its name servers anyway, also reset where the zone is reachable from"
        cli_fix = "to publish its name servers anyway, set --reachable-from to default"
        raise CommandError(
            f"{problem}, which is on a private network", fix, cli_fix=cli_fix + _if_on_lan(child.parents[0])
        )


def build_delegation_patch(zone: StoredZone, *, enabled: bool | None, ttl: str | None) -> Manifest:
    """Return the spec patch for a Zone. None leaves a setting as it is. Raises InputError."""
    domain = zone.domain
    if enabled is None and ttl is None:
        return {}
    if zone.spec.catalog:
        raise InputError("delegation", f"{domain} is a catalog zone, which is never delegated")
    if enabled and servers_of(zone).is_private_cloud_zone:
        raise InputError("delegation", f"{domain} is a private zone, which its VPCs reach without a delegation")
    if not (enabled or (enabled is None and zone.spec.delegation is not None)):
        if ttl:
            raise InputError(TTL_FIELD, f"{domain} is not delegated automatically; turn that on to set its TTL")
        return {"delegation": None}
    return {"delegation": {} if ttl is None else {"ttl": _parse_ttl(ttl)}}


def _format_ttl(zone: StoredZone) -> str:
    return str((zone.spec.delegation and zone.spec.delegation.ttl) or DEFAULT)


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
