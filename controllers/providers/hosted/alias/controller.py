"""Background resolution of `options.alias` targets into ordinary A and AAAA records.

An unresolved alias has no snapshot entry, so it keeps its published addresses. This also holds after a restart.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

import dns.exception
import dns.flags
import dns.message
import dns.rcode
import dns.rdatatype

from controllers.api.condition import Reason, condition_false
from controllers.probe.address import Address
from controllers.probe.answer import MALFORMED, MAX_RECORDS, TOO_MANY, Answer, Question
from controllers.probe.client import TIMEOUT_S, BoundedDnsClient, DnsClient
from controllers.probe.delegation import system_resolvers
from controllers.providers.hosted.config import Intervals
from controllers.providers.hosted.zoneunit.snapshot import DesiredRecordSet, DesiredRecordSets, NameCache, build_desired
from controllers.runtime.controller import Controller, Requeue
from kube.objects import ObjectKey
from zonemodel.name import Fqdn
from zonemodel.records import RecordType

ADDRESS_TYPES: Final = (RecordType.A, RecordType.AAAA)
MAX_QUERIES_PER_ZONE: Final = 16
WORKERS: Final = 16


@dataclass(frozen=True, slots=True)
class Lookup:
    """The sorted addresses of one family, or the reason why they are unknown."""

    addresses: tuple[str, ...] = ()
    error: str = ""
    ttl_s: int = field(default=0, compare=False)


Lookups = Mapping[RecordType, Lookup]


async def resolve_target(client: DnsClient, resolvers: Sequence[Address], target: str) -> Lookups:
    """Resolve both address families. An empty answer is trusted only if the other family has addresses."""
    lookups = await asyncio.gather(*(_query(client, resolvers, Question(target, each.code)) for each in ADDRESS_TYPES))
    if not any(each.addresses for each in lookups):
        error = next((each.error for each in lookups if each.error), "it has no addresses")
        return dict.fromkeys(ADDRESS_TYPES, Lookup(error=error))
    return dict(zip(ADDRESS_TYPES, lookups, strict=True))


async def _query(client: DnsClient, resolvers: Sequence[Address], question: Question) -> Lookup:
    error = "no resolver is configured"
    for resolver in resolvers:
        lookup = _parse_reply(await client.query(resolver, question, TIMEOUT_S, recursion=True))
        if not lookup.error:
            return lookup
        error = f"{lookup.error} from {resolver}"
    return Lookup(error=error)


def _parse_reply(reply: dns.message.Message | Answer) -> Lookup:
    if isinstance(reply, Answer):
        return Lookup(error=reply.code)
    if reply.rcode() != dns.rcode.NOERROR or not isinstance(reply, dns.message.QueryMessage):
        return Lookup(error=dns.rcode.to_text(reply.rcode()))
    try:
        chain = reply.resolve_chaining()
    except dns.exception.DNSException:
        return Lookup(error=MALFORMED.code)
    addresses = tuple(sorted(each.to_text() for each in chain.answer or ()))
    if len(addresses) > MAX_RECORDS:
        return Lookup(error=TOO_MANY.code)
    # A referral or an unfinished CNAME chain is not a negative answer (RFC 2308 section 2.2).
    authority = {each.rdtype for each in reply.authority}
    if addresses or dns.rdatatype.SOA in authority or (reply.flags & dns.flags.RA and not authority):
        return Lookup(addresses, ttl_s=chain.minimum_ttl)
    return Lookup(error="an incomplete answer")


@dataclass(slots=True)
class _Target:
    lookups: Lookups = field(default_factory=dict)
    refresh_at: float = float("-inf")


@dataclass(slots=True)
class _ZoneAliases:
    """A zone's targets. `resolved` caches the result for `parts` until a lookup changes."""

    resolvers: tuple[Address, ...] | None
    targets: dict[str, _Target] = field(default_factory=dict)
    parts: tuple[DesiredRecordSets, ...] = ()
    target_names: NameCache = field(default_factory=lambda: NameCache(_alias_target))
    address_owners: tuple[NameCache, ...] = field(default_factory=lambda: tuple(map(_owners_of, ADDRESS_TYPES)))
    resolved: tuple[DesiredRecordSets, ...] | None = None


class AliasResolver:
    """A cache of alias targets that `controller` refreshes by TTL. It calls `notify` when a zone's results change."""

    def __init__(
        self, client: DnsClient, notify: Callable[[ObjectKey], None], clock: Callable[[], float], intervals: Intervals
    ) -> None:
        self._client = client
        self._notify = notify
        self._clock = clock
        self._intervals = intervals
        self._zones: dict[ObjectKey, _ZoneAliases] = {}
        self.controller = Controller("hosted-alias", self._refresh_zone, workers=WORKERS, stop_grace_s=0)

    def forget(self, key: ObjectKey) -> None:
        self._zones.pop(key, None)

    def apply(
        self, key: ObjectKey, domain: Fqdn, parts: tuple[DesiredRecordSets, ...], resolvers: tuple[Address, ...] | None
    ) -> tuple[DesiredRecordSets, ...]:
        """Return `parts` with the known addresses, and schedule new targets unless `resolvers` is None."""
        zone = self._zones.get(key)
        if zone is None or zone.resolvers != resolvers:
            zone = self._zones[key] = _ZoneAliases(resolvers)
        if zone.resolved is None or zone.parts != parts:
            by_part = zone.target_names.get(parts)
            names = set[str]().union(*by_part)
            if names - zone.targets.keys():
                self.controller.enqueue(key)
            zone.targets = {name: zone.targets.get(name) or _Target() for name in names}
            zone.parts = zone.resolved = parts
            if names:
                zone.resolved = tuple(
                    tuple(_with_addresses(item, domain, zone) for item in items) if targets else items
                    for items, targets in zip(parts, by_part, strict=True)
                )
        return zone.resolved

    async def _refresh_zone(self, key: ObjectKey) -> Requeue | None:
        zone = self._zones.get(key)
        if zone is None or zone.resolvers is None or not zone.targets:
            return None
        client, resolvers = BoundedDnsClient(self._client, MAX_QUERIES_PER_ZONE), zone.resolvers or system_resolvers()

        async def refresh(name: str, target: _Target) -> None:
            lookups = await resolve_target(client, resolvers, name)
            ttl_s = min(self._intervals.max_alias_refresh_s, *(each.ttl_s for each in lookups.values()))
            target.refresh_at = self._clock() + max(ttl_s, self._intervals.min_alias_refresh_s)
            if lookups != target.lookups:
                target.lookups, zone.resolved = lookups, None
                self._notify(key)

        targets, now = zone.targets, self._clock()
        await asyncio.gather(*(refresh(name, each) for name, each in targets.items() if each.refresh_at <= now))
        return Requeue(max(0.0, min(each.refresh_at for each in targets.values()) - self._clock()))


def _alias_target(item: DesiredRecordSet) -> str | None:
    source = item.source
    if source.options and source.type in ADDRESS_TYPES and not source.deletion_requested:
        match source.options:
            case {"alias": {"dnsName": str(name)}}:
                return name.removesuffix(".")
    return None


def _owners_of(kind: RecordType) -> NameCache:
    return NameCache(
        lambda item: item.source.name if item.source.type is kind and not item.source.deletion_requested else None
    )


def _with_addresses(item: DesiredRecordSet, domain: Fqdn, zone: _ZoneAliases) -> DesiredRecordSet:
    name, source = _alias_target(item), item.source
    if not name:
        return item
    lookup = zone.targets[name].lookups.get(source.type)
    if zone.resolvers is None:
        problem = condition_false(
            Reason.PROVIDER_CHANGE_DEFERRED, "The alias is not being refreshed. See the Zone's conditions."
        )
    elif lookup is None:
        problem = condition_false(Reason.PROVIDER_CHANGE_PENDING, f"Resolving alias target {name}.")
    elif lookup.error:
        problem = condition_false(
            Reason.PROVIDER_UNAVAILABLE,
            f"Cannot resolve alias target {name}: {lookup.error}. Any previous addresses are still served. "
            "Check spec.options.alias.dnsName and the ZoneClass's resolvers.",
        )
    elif lookup.addresses:
        body = {source.type.field: source.type.model.build_body(lookup.addresses)}
        return replace(build_desired(source.model_copy(update=body), domain), source=source)
    elif all(any(source.name in names for names in each.get(zone.parts)) for each in zone.address_owners):
        return replace(item, entry=None, error="")
    else:
        problem = condition_false(
            Reason.PROVIDER_UNAVAILABLE,
            f"Alias target {name} has no {source.type} records. Any previous addresses are still served. "
            "Change the target, or declare both an A and an AAAA RecordSet.",
        )
    return replace(item, entry=None, error=problem.message, unresolved=problem)
