"""The key state machine, which does no I/O.

A ZSK is replaced by pre-publication and a KSK by the double-KSK method (RFC 7583 sections 3.2.1 and 3.3.1). A new
algorithm signs the whole zone before its DS record is offered (RFC 6781 section 4.1.4).
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, replace

from dns.dnssectypes import Algorithm

from controllers.providers.hosted.dnssec.keys import Key, KeyRing, KeyState, Role, ds_record, generate_key


@dataclass(frozen=True, slots=True)
class ParentDS:
    """The DS set that each of the parent's servers returned at Unix time `checked_s`."""

    domain: str
    answers: frozenset[frozenset[str]]
    ttl_s: int
    checked_s: float

    def matches(self, *keys: Key) -> list[bool]:
        """Return, for each answer, whether it refers to one of the keys."""
        records = {ds_record(self.domain, key, digest) for key in keys for digest in ("SHA1", "SHA256", "SHA384")}
        return [not records.isdisjoint(answer) for answer in self.answers]


def advance(ring: KeyRing, parent: ParentDS | None, now_s: int, delay_s: int) -> KeyRing:
    """Start and complete waiting periods. Call this only while every name server serves the zone as `ring` describes.

    `parent` is None if unknown. `delay_s` is added to each period, for secondaries.
    """
    if parent is not None:
        ring = replace(ring, ds_ttl=ring.ds_ttl.observe(parent.ttl_s, now_s))
    # A resolver can validate the DNSKEY set just before a DS record expires, and then trusts it for its own TTL.
    ds_expiry_s = ring.dnskey_ttl.expiry_s(ring.ds_ttl.expiry_s(now_s)) + delay_s
    if not ring.policy.enabled:
        if parent is None:
            return ring
        if any(parent.answers):
            return replace(ring, unsign_s=None)
        unsign_s = ring.unsign_s or ds_expiry_s
        return replace(ring, unsign_s=unsign_s, keys=() if parent.checked_s > unsign_s else ring.keys)
    keys: list[Key] = []
    for key in ring.keys:
        if key.role is Role.KSK and key.state is not KeyState.PUBLISHED:
            keys += _follow_parent(ring, key, parent, ds_expiry_s) if parent else [key]
        elif key.role is Role.KSK and not ring.offered and parent and all(parent.matches(key)):  # An imported key.
            keys.append(replace(key, state=KeyState.ACTIVE, due_s=None))
        elif key.state is KeyState.ACTIVE:
            keys.append(key)
        elif key.due_s is None or now_s <= key.due_s:
            has_predecessor = key.role is Role.ZSK or any(each.algorithm == key.algorithm for each in ring.offered)
            bound = ring.dnskey_ttl if key.state is KeyState.PUBLISHED and has_predecessor else ring.zone_ttl
            keys.append(replace(key, due_s=key.due_s or bound.expiry_s(now_s) + delay_s))
        elif key.state is KeyState.PUBLISHED:
            keys = _promote(key, keys)
    algorithms = {key.algorithm for key in keys if key.role is Role.KSK}
    return replace(ring, keys=tuple(key for key in keys if key.algorithm in algorithms))


def _follow_parent(ring: KeyRing, key: Key, parent: ParentDS, ds_expiry_s: int) -> list[Key]:
    if key.state is not KeyState.RETIRED:
        return [replace(key, state=KeyState.ACTIVE if all(parent.matches(key)) else KeyState.READY)]
    if any(parent.matches(key)) or not all(parent.matches(*ring.offered)):
        return [replace(key, due_s=None)]
    due_s = key.due_s or ds_expiry_s
    return [] if parent.checked_s > due_s else [replace(key, due_s=due_s)]


def _promote(key: Key, older: list[Key]) -> list[Key]:
    """Put a Published key into service and retire its predecessors."""
    is_ksk = key.role is Role.KSK
    keys = [
        replace(each, state=KeyState.RETIRED, due_s=None)
        if each.role is key.role and (is_ksk or each.algorithm == key.algorithm)
        else each
        for each in older
    ]
    return [*keys, replace(key, state=KeyState.READY if is_ksk else KeyState.ACTIVE, due_s=None)]


def end_of_life_s(ring: KeyRing, key: Key) -> int | None:
    """Return the Unix time of a key's scheduled rollover, if it has one."""
    lifetime_s = ring.policy.ksk_lifetime if key.role is Role.KSK else ring.policy.zsk_lifetime
    return key.created_s + lifetime_s if lifetime_s and key.state is KeyState.ACTIVE else None


def add_keys(ring: KeyRing, retire: Collection[str], now_s: int) -> tuple[KeyRing, dict[str, bytes]]:
    """Generate the first keys, or successors for those that are due or listed in `retire`. Also return their PEMs."""
    current = ring.select(Role.KSK)[-1].algorithm if ring.keys else None
    algorithm = Algorithm[ring.policy.algorithm] if ring.policy.algorithm else current or Algorithm.ECDSAP256SHA256
    idle = [role for role in Role if not ring.select(role, KeyState.PUBLISHED, KeyState.RETIRED)]
    if current is None or (algorithm != current and Role.KSK in idle):
        wanted = {Role.KSK: KeyState.PUBLISHED, Role.ZSK: KeyState.ACTIVE}
    else:
        algorithm = current
        due = (key for key in ring.keys if key.id in retire or now_s > (end_of_life_s(ring, key) or now_s))
        wanted = {key.role: KeyState.PUBLISHED for key in due if key.role in idle and key.algorithm == current}
    pems = {}
    for role, state in wanted.items():
        key, pem = generate_key(role, algorithm, now_s, {each.tag for each in ring.keys})
        ring, pems[key.entry] = replace(ring, keys=(*ring.keys, replace(key, state=state))), pem
    return ring, pems
