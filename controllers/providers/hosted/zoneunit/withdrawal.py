"""Verification that a hosted zone no longer serves a withdrawn address, or that a deleted zone is no longer served.

Both the published snapshot and each live server's answer are checked. A server with an outdated snapshot cannot
confirm a withdrawal.
"""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Final

from controllers.api.record_withdrawal import ClassBinding, UnitWithdrawal, UnitWithdrawalStatus
from controllers.api.zone_unit import ZoneUnit
from controllers.probe.answer import AnswerKind
from controllers.probe.prober import MIN_INTERVAL_S, ProbePlan, ProbeResult, ProbeScheduler
from controllers.providers.hosted.parameters import ZoneHeader
from controllers.providers.hosted.zoneunit.snapshot import NO_REVISION, RecordKey, SnapshotEntries, SnapshotHistory
from controllers.providers.hosted.zoneunit.status import RolloutStatus
from controllers.providers.hosted.zoneunit.ttl_history import binding_hints, read_ttl_history, record_addresses
from controllers.providers.hosted.zoneunit.view import HostedView, ManifestObject
from controllers.providers.shared.ttl_history import BINDING_TYPES
from controllers.providers.shared.view import class_binding
from controllers.providers.shared.withdrawal import (
    ServerObservation,
    WithdrawalObservation,
    build_observation,
    build_withdrawal_statuses,
    probe_key_for,
)
from lib.base import system
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import HostedRecordSet, NameServer
from lib.zonemodel.name import APEX, Fqdn, NameTree, OwnerName, relative_to
from lib.zonemodel.records import RecordType

MAX_CNAME_CHAIN: Final = 16
WILDCARD_PROBE_LABEL: Final = "nonexistent-wildcard-probe"

type UnservedValues = Mapping[tuple[str, RecordType], Sequence[str]]
"""Unhealthy and backup values, by name and type. They return without an edit, so they do not count as withdrawn."""


@dataclass(frozen=True, slots=True)
class PublishedZone:
    """A snapshot indexed for lookups (RFC 1034 section 4.3.2). `hosts` has the in-zone name server addresses."""

    domain: Fqdn
    entries: SnapshotEntries
    hosts: Mapping[OwnerName, frozenset[str]]
    tree: NameTree
    hint_ttls_s: Mapping[tuple[str | None, str], int]
    """TTLs by name and address. A hint applies to its target, and to its owner with or without a service prefix."""
    unserved_values: UnservedValues = field(default_factory=dict)

    @classmethod
    def build(cls, domain: Fqdn, entries: SnapshotEntries, servers: tuple[NameServer, ...]) -> PublishedZone:
        hosts = {
            owner: frozenset(server.addresses)
            for server in servers
            if server.addresses and (owner := relative_to(Fqdn(server.name), domain)) is not None
        }
        owners = [*hosts, *(key.name for key in entries)]
        hints: dict[tuple[str | None, str], int] = {}
        for record in (entry.record for key, entry in entries.items() if key.type in BINDING_TYPES):
            host = re.sub(r"^(_[^.]*\.?)+", "", record.name) or APEX
            for target, address in binding_hints(record):
                for name in (record.name, host, relative_to(Fqdn(target), domain)):
                    hints[name, address] = max(record.ttl, hints.get((name, address), 0))
        return cls(domain, entries, hosts, NameTree.from_owners(owners), hints)

    def address_ttl(self, name: str, record_type: RecordType, address: str) -> int | None:
        """Return the largest TTL on the in-zone CNAME chain from `name` to `address`, or None if there is no match.

        A wildcard is looked up both literally and through a name that it would match (RFC 4592).
        """
        names = [name, f"{WILDCARD_PROBE_LABEL}{name[1:]}"] if name.startswith("*") else [name]
        ttls_s = [ttl_s for each in names if (ttl_s := self._resolve(each, record_type, address)) is not None]
        return max(ttls_s, default=None)

    def _resolve(self, name: str, record_type: RecordType, address: str) -> int | None:
        # A CNAME with routing has several targets, so each step is a set of names, with the largest TTL on the way there.
        ttls_s = {name: 0}
        found_s: list[int] = []
        for _ in range(MAX_CNAME_CHAIN):
            targets: dict[str, int] = {}
            for each, ttl_s in ttls_s.items():
                if (own_ttl_s := self._own_ttl(each, record_type, address)) is not None:
                    found_s.append(max(ttl_s, own_ttl_s))
                    continue
                for target, alias_ttl_s in self._cname_targets(each):
                    targets[target] = max(ttl_s, alias_ttl_s, targets.get(target, 0))
            ttls_s = targets
        return max(found_s, default=None)

    def _own_ttl(self, name: str, record_type: RecordType, address: str) -> int | None:
        """Return the TTL with which a name leads to an address without a CNAME, or None if it does not."""
        source = self.tree.matching_owner(name)
        if hinted := self.hint_ttls_s.keys() & {(name, address), (source or name, address)}:
            return max(self.hint_ttls_s[each] for each in hinted)
        if source is None:
            return None
        record = self._get_record(source, record_type)
        if record is not None and address in (
            *record_addresses(record),
            *self.unserved_values.get((source, record_type), ()),
        ):
            return record.ttl
        return 0 if address in self.hosts.get(OwnerName(source), ()) else None

    def _cname_targets(self, name: str) -> Iterator[tuple[str, int]]:
        """Yield each in-zone target that a name's CNAME can have, with the CNAME's TTL."""
        source = self.tree.matching_owner(name)
        alias = self._get_record(source, RecordType.CNAME) if source is not None else None
        if alias is None or alias.cname is None:
            return
        weighted = (variant.values[0] for variant in alias.variants or ())
        for each in (alias.cname.target, *weighted, *self.unserved_values.get((alias.name, RecordType.CNAME), ())):
            if (target := relative_to(Fqdn(each), self.domain)) is not None:
                yield target, alias.ttl

    def _get_record(self, owner: str, record_type: RecordType) -> HostedRecordSet | None:
        entry = self.entries.get(RecordKey(OwnerName(owner), record_type))
        return entry.record if entry is not None else None


CLOCK_ID_OCTETS: Final = 8
MAX_ROLLOUT_S: Final = 5.0
"""How long servers may take to load a later snapshot, and still confirm a removal that they have loaded before."""


@dataclass(frozen=True, slots=True)
class PublishedState:
    """The published snapshot and its rollout progress. `header` is None if unknown."""

    header: ZoneHeader | None
    history: SnapshotHistory
    rollout: RolloutStatus
    manifest: ManifestObject | None
    unknown_ttl_s: int
    get_unserved_values: Callable[[], UnservedValues] = dict


@dataclass(frozen=True, slots=True)
class _ProbeTrigger:
    """Inputs that trigger an immediate probe when they change."""

    zone_class: ClassBinding | None
    claims: frozenset[str]
    removed: frozenset[str]


@dataclass(frozen=True, slots=True)
class _IndexedSnapshot:
    header: ZoneHeader
    zone: PublishedZone


class WithdrawalObserver:
    """An observer of hosted zones' withdrawals for one leadership term."""

    def __init__(self, scheduler: ProbeScheduler) -> None:
        self._scheduler = scheduler
        self._clock_id = system.token_hex(CLOCK_ID_OCTETS)
        self._stale: dict[ObjectKey, frozenset[str]] = {}
        self._removed: dict[ObjectKey, frozenset[str]] = {}
        self._lagging_since: dict[ObjectKey, tuple[int, datetime]] = {}
        self._zones: dict[ObjectKey, _IndexedSnapshot] = {}

    def observe(
        self,
        view: HostedView,
        main: ZoneUnit,
        published: PublishedState,
        previous: Iterable[UnitWithdrawalStatus],
        now: datetime,
    ) -> tuple[UnitWithdrawalStatus, ...]:
        """Return the status of each withdrawal in the zone."""
        items = [item for item in main.spec.withdrawals if item.allowed]
        if not items:
            self.forget(view)
            return build_withdrawal_statuses(main.spec.withdrawals, previous, class_binding(view), {}, now)
        previous = tuple(previous)
        if view.key not in self._stale:
            self._stale[view.key] = _stale_claims(previous, published.history.serial)
        domain = Fqdn(main.spec.zone.domain_name)
        zone = self._get_published_zone(view.key, domain, published)
        ttls_s = {item.claim_uid: _address_ttl(item, zone) for item in items}
        removed = self._removed[view.key] = self._removed_claims(
            view.key, ttls_s, published.rollout, snapshot_known=zone is not None
        )
        # Servers lag briefly after every edit. That must not change the status of all withdrawals, and then change it back.
        unaffected = removed if self._is_rollout_advancing(view.key, published.rollout, now) else frozenset()
        trigger = _ProbeTrigger(class_binding(view), frozenset(ttls_s), removed)
        plan = ProbePlan(domain, tuple(dict.fromkeys(map(probe_key_for, items))), servers=view.endpoints, stamp=trigger)
        probed = self._scheduler.request(view.key, plan) if view.endpoints else None
        observations = {}
        if probed is not None and _is_valid_evidence(probed, plan, trigger):
            found = ((item, build_observation(item, probed.round)) for item in items)
            ended = probed.round.ended
            ttl_history = read_ttl_history(published.manifest, now)
            observations = {
                item.claim_uid: _with_snapshot(
                    self._reset_clock_if_stale(view.key, item, observation),
                    ttls_s[item.claim_uid],
                    published.history.serial,
                    () if item.claim_uid in unaffected else published.rollout.lagging,
                    cached_s=max(
                        ttl_history.remaining_s(item.address, ended, published.unknown_ttl_s), _wildcard_ttl(item, zone)
                    ),
                    snapshot_known=zone is not None,
                )
                for item, observation in found
                if observation is not None
            }
        return build_withdrawal_statuses(main.spec.withdrawals, previous, class_binding(view), observations, now)

    def may_serve_zone(self, view: HostedView) -> bool:
        """Return whether a live server may still answer for a deleted zone, which has no manifest left to report on."""
        has_successor = any(each.manifest is not None for each in view.conflicting_zones)
        if has_successor or not view.endpoints:
            return False
        plan = ProbePlan(Fqdn(view.parts[0].spec.zone.domain_name), servers=view.endpoints, interval_s=MIN_INTERVAL_S)
        probed = self._scheduler.request(view.key, plan)
        if probed is None or probed.plan != plan:
            return True
        apex_answers = (answer for each in probed.round.answers.values() for answer in each.values())
        return any(answer.outcome is AnswerKind.DATA for answer in apex_answers)

    def forget(self, view: HostedView) -> None:
        """Stop probing a zone and drop its cached state."""
        self._scheduler.forget(view.key)
        self._stale.pop(view.key, None)
        self._removed.pop(view.key, None)
        self._lagging_since.pop(view.key, None)
        self._zones.pop(view.key, None)

    def _is_rollout_advancing(self, zone: ObjectKey, rollout: RolloutStatus, now: datetime) -> bool:
        """Return False if a server has no known snapshot, or has stayed at an outdated one for MAX_ROLLOUT_S."""
        revision, since = self._lagging_since.pop(zone, (NO_REVISION, now))
        if not rollout.lagging:
            return True
        if rollout.served_revision == NO_REVISION:
            return False
        if rollout.served_revision != revision:
            since = now
        self._lagging_since[zone] = rollout.served_revision, since
        return 0 <= (now - since).total_seconds() < MAX_ROLLOUT_S

    def _reset_clock_if_stale(
        self, zone: ObjectKey, item: UnitWithdrawal, observation: WithdrawalObservation
    ) -> WithdrawalObservation:
        """Change the clock ID of a stale claim, which discards the progress made under the previous leader."""
        if item.claim_uid not in self._stale[zone]:
            return observation
        return replace(observation, clock=f"{observation.clock} {self._clock_id}")

    def _get_published_zone(self, key: ObjectKey, domain: Fqdn, published: PublishedState) -> PublishedZone | None:
        """Return the cached lookup index of the snapshot, or None if its content is unknown."""
        entries, header = published.history.entries, published.header
        if entries is None or header is None or not published.history.digest:
            return None
        cached = self._zones.get(key)
        if cached is None or cached.zone.entries is not entries or cached.header != header:
            zone = PublishedZone.build(domain, entries, header.name_servers)
            cached = self._zones[key] = _IndexedSnapshot(header, zone)
        return replace(cached.zone, unserved_values=published.get_unserved_values())

    def _removed_claims(
        self, zone: ObjectKey, ttls_s: Mapping[str, int | None], rollout: RolloutStatus, *, snapshot_known: bool
    ) -> frozenset[str]:
        """Return the UIDs of claims whose address removal has rolled out to all servers."""
        previous = self._removed.get(zone, frozenset())
        rolled_out = snapshot_known and not rollout.lagging
        return frozenset(uid for uid, ttl_s in ttls_s.items() if ttl_s is None and (rolled_out or uid in previous))


def _stale_claims(previous: Iterable[UnitWithdrawalStatus], serial: int | None) -> frozenset[str]:
    """Return claims last observed at another serial, since an intervening snapshot may have served the address."""
    data = ((each.claim_uid, each.provider.data) for each in previous if each.provider is not None)
    return frozenset(uid for uid, evidence in data if evidence is not None and evidence.get("serial") != serial)


def _is_valid_evidence(probed: ProbeResult, plan: ProbePlan, trigger: _ProbeTrigger) -> bool:
    """Return whether a probe used the current ZoneClass and servers."""
    recorded = probed.plan.stamp
    return (
        isinstance(recorded, _ProbeTrigger)
        and recorded.zone_class == trigger.zone_class
        and probed.plan.has_same_servers(plan)
    )


def _address_ttl(item: UnitWithdrawal, zone: PublishedZone | None) -> int | None:
    return zone.address_ttl(item.name, RecordType(item.type.value), item.address) if zone is not None else None


def _wildcard_ttl(item: UnitWithdrawal, zone: PublishedZone | None) -> int:
    """Return the address's TTL at wildcards above the name. A new name hides them without replacing any record."""
    if zone is None:
        return 0
    labels = item.name.split(".")
    wildcards = (".".join(["*", *labels[start + 1 :]]) for start in range(len(labels)))
    return max(zone.address_ttl(name, RecordType(item.type.value), item.address) or 0 for name in wildcards)


def _with_snapshot(
    observation: WithdrawalObservation,
    ttl_s: int | None,
    serial: int | None,
    lagging: Collection[str],
    *,
    cached_s: int,
    snapshot_known: bool,
) -> WithdrawalObservation:
    """Combine a DNS observation with the content and rollout of the snapshot."""
    observations = tuple(_apply_snapshot(observation.servers, ttl_s, lagging, snapshot_known=snapshot_known))
    return replace(observation, servers=observations, serial=serial, cached_s=cached_s)


def _apply_snapshot(
    observations: Iterable[ServerObservation], ttl_s: int | None, lagging: Collection[str], *, snapshot_known: bool
) -> Iterator[ServerObservation]:
    for observation in observations:
        if ttl_s is not None:
            yield ServerObservation(
                observation.server,
                observation.rcode,
                observation.answered,
                serves_address=True,
                ttl_s=max(ttl_s, observation.ttl_s or 0),
            )
        elif not observation.serves_address and (not snapshot_known or observation.server.partition(" ")[0] in lagging):
            yield ServerObservation(observation.server, "BEHIND", answered=False)
        else:
            yield observation
