"""The key life cycle, as a table of transitions. This module does no I/O.

A ZSK is replaced by pre-publication and a KSK by the double-KSK method (RFC 7583 sections 3.2.1 and 3.3.1). A new
algorithm signs the whole zone before its DS record is offered (RFC 6781 section 4.1.4).

`add_keys` puts keys into the ring, and `advance` moves them through `TRANSITIONS` until they leave it.

A key starts as Published: it is in the DNSKEY set, but resolvers may not know it yet. A KSK is Ready once the parent can
safely add its DS record, and Active while all of the parent's servers have that record. Ready and Active KSKs are
*offered* (`KeyRing.offered`): the parent should have their DS records. A ZSK is never Ready, and signs while it is Active.
A Retired key has a successor, and stays until no cached record can refer to it.
"""

from collections.abc import Collection
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Final, assert_never

from dns.dnssectypes import Algorithm

from controllers.providers.hosted.dnssec.keys import DS_DIGESTS, Key, KeyRing, KeyState, Role, ds_record, generate_key

DEFAULT_ALGORITHM: Final = Algorithm.ECDSAP256SHA256


class Evidence(Enum):
    """A fact that allows a transition, provided that all name servers serve the current keys."""

    SERVED = "All name servers serve this state."
    KNOWN_ALGORITHM = "A Ready or Active KSK has the same algorithm."
    IMPORTED_DS = "All of the parent's servers already have its DS record, and no KSK is Ready or Active."
    NEVER_UNSIGNED = "The zone was signed from its start, and the parent does not know the domain yet."
    DS_PRESENT = "All of the parent's servers have its DS record."
    DS_MISSING = "One of the parent's servers lacks its DS record."
    DS_REPLACED = "All of the parent's servers have replaced its DS record with that of its successor."
    NEWER_KSK = "A newer KSK has just become Ready."
    NEWER_ZSK = "A newer ZSK of the same algorithm has just become Active."
    ALGORITHM_REMOVED = "The last KSK of its algorithm has been removed."


class Wait(Enum):
    """The cached records that must expire between the evidence and the transition."""

    NONE = "None"
    DNSKEY_TTL = "DNSKEY TTL"
    ZONE_TTL = "The zone's highest TTL"
    DS_AND_DNSKEY_TTL = "DS TTL plus DNSKEY TTL"


@dataclass(frozen=True, slots=True)
class Transition:
    """A key of `role` in one of `states` moves to `target` once `evidence` has held for `wait`. None removes it."""

    role: Role
    states: tuple[KeyState, ...]
    evidence: Evidence
    wait: Wait
    target: KeyState | None


KSK, ZSK = Role.KSK, Role.ZSK
PUBLISHED, READY, ACTIVE, RETIRED = KeyState.PUBLISHED, KeyState.READY, KeyState.ACTIVE, KeyState.RETIRED
REMOVED: Final = None

TRANSITIONS: Final = (
    Transition(KSK, (PUBLISHED, READY, ACTIVE), Evidence.NEWER_KSK, Wait.NONE, RETIRED),
    # Resolvers already know a key that was imported from the zone's previous servers.
    Transition(KSK, (PUBLISHED,), Evidence.IMPORTED_DS, Wait.NONE, ACTIVE),
    # A DS record is safe once every cached DNSKEY set contains the key.
    Transition(KSK, (PUBLISHED,), Evidence.KNOWN_ALGORITHM, Wait.DNSKEY_TTL, READY),
    # Without a delegation, no resolver can have an unsigned answer from the domain's earlier servers either.
    Transition(KSK, (PUBLISHED,), Evidence.NEVER_UNSIGNED, Wait.NONE, READY),
    # With a first key or a new algorithm, every cached record must also be signed with that algorithm.
    Transition(KSK, (PUBLISHED,), Evidence.SERVED, Wait.ZONE_TTL, READY),
    Transition(KSK, (READY,), Evidence.DS_PRESENT, Wait.NONE, ACTIVE),
    Transition(KSK, (ACTIVE,), Evidence.DS_MISSING, Wait.NONE, READY),
    Transition(KSK, (RETIRED,), Evidence.DS_REPLACED, Wait.DS_AND_DNSKEY_TTL, REMOVED),
    Transition(ZSK, (PUBLISHED, ACTIVE, RETIRED), Evidence.ALGORITHM_REMOVED, Wait.NONE, REMOVED),
    # A ZSK can sign once every cached DNSKEY set contains it, and can go once its signatures have left the caches.
    Transition(ZSK, (PUBLISHED,), Evidence.SERVED, Wait.DNSKEY_TTL, ACTIVE),
    Transition(ZSK, (ACTIVE,), Evidence.NEWER_ZSK, Wait.NONE, RETIRED),
    Transition(ZSK, (RETIRED,), Evidence.SERVED, Wait.ZONE_TTL, REMOVED),
)
"""The first row that fits a key applies. The DNSSEC guide shows the same table."""


@dataclass(frozen=True, slots=True)
class ParentDS:
    """The distinct DS sets that the parent's servers returned, from queries that started at Unix time `checked_s`.

    `lacks_domain` means that all servers answered NXDOMAIN. A parent that dns-api manages never counts as that, because
    its delegation comes and goes with the Zone, and an earlier Zone may have been unsigned.
    """

    domain: str
    answers: frozenset[frozenset[str]]
    ttl_s: int
    checked_s: float
    lacks_domain: bool = False

    @property
    def has_records(self) -> bool:
        """Whether any server returned a DS record."""
        return any(self.answers)

    def all_refer_to(self, *keys: Key) -> bool:
        """Return whether every server has a DS record for at least one of the keys."""
        records = self._possible_records(keys)
        return all(records & answer for answer in self.answers)

    def any_refers_to(self, *keys: Key) -> bool:
        """Return whether any server has a DS record for one of the keys."""
        records = self._possible_records(keys)
        return any(records & answer for answer in self.answers)

    def _possible_records(self, keys: Collection[Key]) -> set[str]:
        return {ds_record(self.domain, key, digest) for key in keys for digest in DS_DIGESTS}


def advance(ring: KeyRing, parent: ParentDS | None, now_s: int, delay_s: int) -> KeyRing:
    """Move each key by at most one transition. Call this only while every name server serves the keys of `ring`.

    `parent` is None if the DS records are unknown. `delay_s` is added to each waiting period, for secondaries.
    """
    if parent is not None:
        ring = replace(ring, ds_ttl=ring.ds_ttl.observe(parent.ttl_s, now_s))
    step = _Step(ring, parent, now_s, delay_s)
    if ring.policy.enabled:
        return step.move_keys()
    return step.wind_down()


@dataclass(slots=True)
class _Step:
    """The inputs of one call of `advance`, and the keys that it has decided on so far."""

    ring: KeyRing
    parent: ParentDS | None
    now_s: int
    delay_s: int
    kept: dict[Key, Key] = field(default_factory=dict)
    """The new form of each key that has been visited and stays in the ring. It grows as `move_keys` proceeds."""

    def move_keys(self) -> KeyRing:
        """Visit all KSKs and then all ZSKs, each from newest to oldest.

        `_holds` relies on this order. When a key is visited, `kept` has the outcome for the newer keys of its role and
        for no older one. When a ZSK is visited, it also has the outcome for every KSK.
        """
        for role in (KSK, ZSK):
            for key in reversed(self.ring.select(role)):
                moved = self._move(key)
                if moved is not None:
                    self.kept[key] = moved
        return replace(self.ring, keys=tuple(self.kept[key] for key in self.ring.keys if key in self.kept))

    def wind_down(self) -> KeyRing:
        """Remove all keys of a disabled zone once no resolver can expect it to be signed."""
        if self.parent is None:
            return self.ring
        if self.parent.has_records:
            return replace(self.ring, unsign_s=None)
        unsign_s = self.ring.unsign_s or self._end_s(Wait.DS_AND_DNSKEY_TTL)
        if self._has_ended(Wait.DS_AND_DNSKEY_TTL, unsign_s):
            return replace(self.ring, unsign_s=unsign_s, keys=())
        return replace(self.ring, unsign_s=unsign_s)

    def _move(self, key: Key) -> Key | None:
        """Return the key after its transition, or with its waiting period updated. None means that it is removed."""
        transition = self._find_transition(key)
        if transition is None:
            # Evidence against a transition cancels its waiting period. A parent that does not answer is no evidence.
            return key if self.parent is None else replace(key, due_s=None)
        if transition.wait is not Wait.NONE:
            due_s = key.due_s or self._end_s(transition.wait)
            if not self._has_ended(transition.wait, due_s):
                return replace(key, due_s=due_s)
        if transition.target is None:
            return None
        return replace(key, state=transition.target, due_s=None, is_unannounced=False)

    def _find_transition(self, key: Key) -> Transition | None:
        for row in TRANSITIONS:
            if row.role is key.role and key.state in row.states and self._holds(row.evidence, key):
                return row
        return None

    def _holds(self, evidence: Evidence, key: Key) -> bool:
        match evidence:
            case Evidence.SERVED:
                return True  # The precondition of `advance`.
            case Evidence.KNOWN_ALGORITHM:
                return key.algorithm in _algorithms(self.ring.offered)
            case Evidence.IMPORTED_DS:
                return self._parent_has_ds(key) and not self.ring.offered
            case Evidence.NEVER_UNSIGNED:
                return key.is_unannounced and self.parent is not None and self.parent.lacks_domain
            case Evidence.DS_PRESENT:
                return self._parent_has_ds(key)
            case Evidence.DS_MISSING:
                return self._parent_lacks_ds(key)
            case Evidence.DS_REPLACED:
                return self._parent_has_replaced_ds(key)
            case Evidence.NEWER_KSK:
                return bool(self._newer_promoted(KSK, READY))
            case Evidence.NEWER_ZSK:
                return key.algorithm in _algorithms(self._newer_promoted(ZSK, ACTIVE))
            case Evidence.ALGORITHM_REMOVED:
                # Only ZSKs use this evidence, so every KSK has been visited.
                remaining_ksks = [each for each in self.kept if each.role is KSK]
                return key.algorithm not in _algorithms(remaining_ksks)
            case _:
                assert_never(evidence)

    # A parent that does not answer is no evidence: it neither has nor lacks a DS record.

    def _parent_has_ds(self, key: Key) -> bool:
        return self.parent is not None and self.parent.all_refer_to(key)

    def _parent_lacks_ds(self, key: Key) -> bool:
        return self.parent is not None and not self.parent.all_refer_to(key)

    def _parent_has_replaced_ds(self, key: Key) -> bool:
        parent = self.parent
        return parent is not None and parent.all_refer_to(*self.ring.offered) and not parent.any_refers_to(key)

    def _newer_promoted(self, role: Role, target: KeyState) -> list[Key]:
        """Return the keys that have moved from Published to `target` in this step.

        They are all newer than the key that is being visited, because `move_keys` has not reached the older ones.
        """
        moved = (self.kept[key] for key in self.ring.select(role, PUBLISHED) if key in self.kept)
        return [key for key in moved if key.state is target]

    def _end_s(self, wait: Wait) -> int:
        """Return the Unix time at which a waiting period ends if it starts now."""
        ring = self.ring
        match wait:
            case Wait.NONE:
                return self.now_s
            case Wait.DNSKEY_TTL:
                return ring.dnskey_ttl.expiry_s(self.now_s) + self.delay_s
            case Wait.ZONE_TTL:
                return ring.zone_ttl.expiry_s(self.now_s) + self.delay_s
            case Wait.DS_AND_DNSKEY_TTL:
                # A resolver can validate the DNSKEY set just before a DS record expires, and then trusts it for its TTL.
                return ring.dnskey_ttl.expiry_s(ring.ds_ttl.expiry_s(self.now_s)) + self.delay_s
            case _:
                assert_never(wait)

    def _has_ended(self, wait: Wait, due_s: int) -> bool:
        if wait is Wait.DS_AND_DNSKEY_TTL:  # The DS record may have returned since the parent was last checked.
            return self.parent is not None and self.parent.checked_s > due_s
        return self.now_s > due_s


def _algorithms(keys: Collection[Key]) -> set[int]:
    return {key.algorithm for key in keys}


def restart_waits(ring: KeyRing) -> KeyRing:
    """Cancel all waiting periods. Each starts again when its evidence is next observed."""
    return replace(ring, keys=tuple(replace(key, due_s=None) for key in ring.keys), unsign_s=None)


def set_state(ring: KeyRing, keys: Collection[Key], state: KeyState) -> KeyRing:
    """Put keys back into an earlier state, because what was known about them has turned out to be out of date."""
    updated = (replace(key, state=state, due_s=None) if key in keys else key for key in ring.keys)
    return replace(ring, keys=tuple(updated))


def set_unannounced(ring: KeyRing, is_unannounced: bool) -> KeyRing:
    keys = (replace(key, is_unannounced=is_unannounced) if key.role is KSK else key for key in ring.keys)
    return replace(ring, keys=tuple(keys))


def end_of_life_s(ring: KeyRing, key: Key) -> int | None:
    """Return the Unix time of a key's scheduled rollover, if it has one."""
    lifetime_s = ring.policy.ksk_lifetime if key.role is KSK else ring.policy.zsk_lifetime
    if lifetime_s == 0 or key.state is not ACTIVE:
        return None
    return key.created_s + lifetime_s


@dataclass(frozen=True, slots=True)
class _NewKey:
    role: Role
    algorithm: int
    state: KeyState


def add_keys(ring: KeyRing, retire: Collection[str], now_s: int) -> tuple[KeyRing, dict[str, bytes]]:
    """Generate the first keys, or successors for those that are due or whose ID is in `retire`.

    Return the new ring, and the new private keys in PEM format by their entry in the Secret.
    """
    pems = {}
    for new in _plan_new_keys(ring, retire, now_s):
        used_tags = {key.tag for key in ring.keys}
        key, pem = generate_key(new.role, new.algorithm, now_s, used_tags)
        ring = replace(ring, keys=(*ring.keys, replace(key, state=new.state)))
        pems[key.entry] = pem
    return ring, pems


def _plan_new_keys(ring: KeyRing, retire: Collection[str], now_s: int) -> list[_NewKey]:
    configured = Algorithm[ring.policy.algorithm] if ring.policy.algorithm else None
    if not ring.keys:
        return _first_keys_of(configured or DEFAULT_ALGORITHM)
    current = ring.select(KSK)[-1].algorithm
    wanted = configured or current
    # Each role has one rollover at a time. A KSK can wait for the registrar for long, so ZSK rollovers go on meanwhile.
    if wanted != current and not _is_rolling_over(ring, KSK):
        return _first_keys_of(wanted)
    successors = []
    for role in Role:
        if _is_rolling_over(ring, role):
            continue
        # The keys of an earlier algorithm leave together with their KSK, and need no successors.
        candidates = [key for key in ring.select(role) if key.algorithm == current]
        if any(key.id in retire or _has_outlived(ring, key, now_s) for key in candidates):
            successors.append(_NewKey(role, current, PUBLISHED))
    return successors


def _first_keys_of(algorithm: int) -> list[_NewKey]:
    """The ZSK signs at once, because no DS record makes resolvers expect this algorithm yet."""
    return [_NewKey(KSK, algorithm, PUBLISHED), _NewKey(ZSK, algorithm, ACTIVE)]


def _is_rolling_over(ring: KeyRing, role: Role) -> bool:
    return any(key.is_in_transition for key in ring.select(role))


def _has_outlived(ring: KeyRing, key: Key, now_s: int) -> bool:
    end_s = end_of_life_s(ring, key)
    return end_s is not None and now_s > end_s
