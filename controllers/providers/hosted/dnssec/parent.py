"""Background polling of the parent zone's DS records, and their maintenance if dns-api manages the parent."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

import dns.flags
import dns.message
import dns.name
import dns.rcode

from controllers.api.group import API_VERSION, DNSSEC_LABEL, RECORD_SETS
from controllers.api.record_set import parse_record_set
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.probe.address import Address
from controllers.probe.answer import Question
from controllers.probe.client import BoundedDnsClient, DnsClient
from controllers.probe.delegation import DelegationResolver, system_resolvers
from controllers.probe.round import Server
from controllers.providers.hosted.dnssec.keys import secret_name
from controllers.providers.hosted.dnssec.rollover import ParentDS
from controllers.providers.hosted.zoneunit.writer import owner_reference
from controllers.providers.shared.context import DOMAIN_INDEX, ZONE_INDEX, ControllerContext
from controllers.runtime.controller import Channel, Controller, Requeue
from kube.client import Client
from kube.errors import KubeError, NotFound, RetryableError
from kube.informer import Change
from kube.objects import ObjectKey
from zonemodel import rdtype
from zonemodel.name import ancestors
from zonemodel.records import RecordType, decode_rrset
from zonemodel.records.rdata import parse_rdata

TIMEOUT_S: Final = 3.0
BUDGET_S: Final = 30.0
WORKERS: Final = 16
STEADY_FACTOR: Final = 10
"""A parent that has the right records is checked less often."""


@dataclass(frozen=True, slots=True)
class ParentRequest:
    """What to check for a zone. `ds` is the desired DS set, or None to leave the parent unchanged."""

    ds: frozenset[str] | None
    name_servers: frozenset[str]
    servers: tuple[Address, ...]
    resolvers: tuple[Address, ...]
    endpoints: tuple[Server, ...]
    interval_s: int
    waiting: bool
    confirmed_absent: bool
    """The operator's confirmation stands in for servers that do not answer, but never overrides a DS record."""


@dataclass(slots=True)
class ParentCheck:
    """The latest result of a request. `found` is None unless all servers answered, and `note` is shown in the status."""

    request: ParentRequest
    found: ParentDS | None = None
    note: str = ""


class ParentMonitor:
    """A poller that publishes a zone's key on `checked` after each check of its parent."""

    def __init__(self, client: Client, dns_client: DnsClient, context: ControllerContext) -> None:
        self._client = client
        self._dns = dns_client
        self._context = context
        self.checked: Channel[ObjectKey] = Channel()
        self._checks: dict[ObjectKey, ParentCheck] = {}
        self.controller = Controller("hosted-parent-ds", self._check, workers=WORKERS, stop_grace_s=0)

    def request(self, key: ObjectKey, request: ParentRequest) -> ParentCheck:
        """Return the result for this request. A result for an earlier one is not evidence."""
        if key not in self._checks or self._checks[key].request != request:
            self._checks[key] = ParentCheck(request)
            self.controller.enqueue(key)
        return self._checks[key]

    def forget(self, key: ObjectKey) -> None:
        self._checks.pop(key, None)

    def zones_for_parent(self, change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
        """Yield the zones whose NS or DS records changed in a parent's ZoneUnit."""
        if self._checks and (unit := change.new or change.old):
            old, new = (
                {(item.name, item.type): item for item in _delegations(each)} for each in (change.old, change.new)
            )
            for name, _ in (key for key in old | new if old.get(key) != new.get(key)):
                children = self._context.informers.zone_units.by_index(
                    DOMAIN_INDEX, f"{name}.{unit.spec.zone.domain_name}"
                )
                yield from (child.key for child in children)

    async def _check(self, key: ObjectKey) -> Requeue | None:
        check, unit = self._checks.get(key), self._context.informers.zone_units.get(key)
        if check is None or unit is None:
            return None
        request, domain = check.request, unit.spec.zone.domain_name
        parent, items = self._find_parent(domain)
        try:
            note = "" if request.ds is None else await self._maintain(unit, request, parent, items)
        except RetryableError:
            raise
        except KubeError as error:
            note = f"Cannot write the DS RecordSet in the parent Zone: {error.message[:512]}"
        # Another tenant can create an enclosing Zone later. Its answers say nothing about the real parent.
        if (
            parent
            and parent.meta.namespace != key.namespace
            and parent.spec.zone.ref not in (unit.spec.zone.parent_refs or ())
        ):
            parent = None
        hosted = parent.status.zone if parent and parent.spec.provider == unit.spec.provider else None
        found = await self.observe(domain, request, (hosted.name_servers or ()) if hosted else ())
        if isinstance(found, str):
            check.found, check.note = None, f"{note} {found} Check resolvers or dnssec.parentServers in the ZoneClass."
        else:
            in_flight = parent is not None and RecordType.DS in items and not any(found.answers)
            check.found, check.note = None if in_flight else found, note
        self.checked.publish(key)
        return Requeue(request.interval_s * (STEADY_FACTOR if check.found and not request.waiting else 1))

    def _find_parent(self, domain: str) -> tuple[ZoneUnit | None, dict[RecordType, UnitRecordSet]]:
        """Return the closest enclosing zone and its NS and DS at `domain`. Of several, prefer one that delegates."""
        units, found = self._context.informers.zone_units, []
        for parent in next(filter(None, (units.by_index(DOMAIN_INDEX, name) for name in ancestors(domain))), ()):
            name = domain.removesuffix(f".{parent.spec.zone.domain_name}")
            items = [item for part in units.by_index(ZONE_INDEX, parent.key) for item in _delegations(part)]
            if {item.name for item in items}.isdisjoint(ancestors(name)):  # Otherwise an unmanaged zone lies between.
                found.append((parent, {item.type: item for item in items if item.name == name}))
        return max(found, key=lambda each: (len(each[1]), each[0].key)) if found else (None, {})

    async def _maintain(
        self, unit: ZoneUnit, request: ParentRequest, parent: ZoneUnit | None, items: dict[RecordType, UnitRecordSet]
    ) -> str:
        """Write or delete the DS RecordSet. It is in the child's namespace, so the parent's grants apply to it."""
        key = ObjectKey(unit.meta.namespace, f"ds-{secret_name(unit.meta.namespace, unit.spec.zone.domain_name)[:47]}")
        cut, existing = items.get(RecordType.NS), items.get(RecordType.DS)
        if existing is not None and existing.key != key:
            return f"RecordSet {existing.key} declares the DS records. Edit it, or delete it to have them maintained."
        ours = [name in request.name_servers for name in cut.ns.name_servers] if cut and cut.ns else []
        # A DS record would break a delegation to servers that do not have the signed zone.
        if not (parent and cut and request.ds and (any(ours) if existing else all(ours))):
            with suppress(NotFound):
                await self._client.delete(RECORD_SETS, namespace=key.namespace, name=key.name)
            return (
                f"To automate this, delegate to status.nameServers in Zone {parent.key}."
                if parent and request.ds
                else ""
            )
        metadata = {"labels": {DNSSEC_LABEL: "ds"}, "ownerReferences": [owner_reference(unit)], **key._asdict()}
        spec = {
            "zoneRef": parent.key._asdict(),
            "provider": parent.spec.provider.dump(),
            "name": cut.name,
            "type": "DS",
            "ttl": min(cut.ttl or 3600, 3600),
            **decode_rrset(RecordType.DS, (parse_rdata(rdtype.DS, each) for each in request.ds)),
        }
        manifest = {"apiVersion": API_VERSION, "kind": RECORD_SETS.kind, "metadata": metadata, "spec": spec}
        claim = parse_record_set(await self._client.apply(RECORD_SETS, manifest, manager="dns-api-dnssec", force=True))
        if failure := next((each for each in claim.status.conditions if each.status == "False"), None):
            return f"RecordSet {key} is not published in Zone {parent.key}: {failure.message[:512]}"
        return f"RecordSet {key} does this automatically."

    async def observe(self, domain: str, request: ParentRequest, own_names: Collection[str]) -> ParentDS | str:
        """Query the parent's servers, or return why that failed.

        `own_names` are the name servers of a hosted parent, for which our endpoints can answer. All others must answer
        themselves, because the hosted parent may be only an internal copy of a public zone.
        """
        own = request.endpoints if own_names else ()
        client, started_s = BoundedDnsClient(self._dns, budget_s=BUDGET_S), self._context.wall_clock().timestamp()
        required = servers = tuple(Server(str(each), (each,)) for each in request.servers)
        if not servers:
            resolver = DelegationResolver(client, request.resolvers or system_resolvers(), TIMEOUT_S)
            zone, public = await resolver.discover_parent(domain)
            if own and not self._context.informers.zone_units.by_index(DOMAIN_INDEX, zone):  # A private parent.
                public = ()
            required, servers = (
                (*own, *(each for each in public if not own or each.name not in own_names)),
                own + public,
            )
            client = BoundedDnsClient(self._dns, budget_s=BUDGET_S)  # Silent resolvers may have used up the budget.
        addresses = list({address for server in servers for address in server.addresses})
        replies = await asyncio.gather(
            *(client.query(each, Question(domain, rdtype.DS), TIMEOUT_S) for each in addresses)
        )
        answers = {each: ds for each, reply in zip(addresses, replies, strict=True) if (ds := parse_ds(reply, domain))}
        if request.confirmed_absent and not any(records for records, _ in answers.values()):
            return ParentDS(domain, frozenset({frozenset()}), 0, started_s)
        if silent := [server.name for server in required if answers.keys().isdisjoint(server.addresses)]:
            return f"The parent's name server {silent[0]} gave no authoritative answer."
        if not answers:
            return "Cannot find the parent's name servers."
        sets, ttls_s = zip(*answers.values(), strict=True)
        return ParentDS(domain, frozenset(sets), max(ttls_s), started_s)


def _delegations(unit: ZoneUnit | None) -> list[UnitRecordSet]:
    items = unit.spec.record_sets if unit else ()
    return [item for item in items if item.type in ("NS", "DS") and not item.deletion_requested]


def parse_ds(reply: object, domain: str) -> tuple[frozenset[str], int] | None:
    """Return the DS set and its TTL, or None unless the reply is an authoritative answer from a parent zone."""
    if not isinstance(reply, dns.message.Message) or not reply.flags & dns.flags.AA:
        return None
    name = dns.name.from_text(domain)
    for rrset in reply.answer:
        if (rrset.name, rrset.rdtype) == (name, rdtype.DS):
            return frozenset(each.to_text(chunksize=0).upper() for each in rrset), rrset.ttl
    from_parent = any(each.rdtype == rdtype.SOA and name.parent().is_subdomain(each.name) for each in reply.authority)
    return (frozenset(), 0) if from_parent and reply.rcode() in (dns.rcode.NOERROR, dns.rcode.NXDOMAIN) else None
