"""A zone's keys and their states, and the Secret that stores them."""

from __future__ import annotations

import hashlib
from base64 import b64decode, b64encode
from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum
from functools import cached_property, lru_cache
from typing import Any, Final

import dns.dnssec
import dns.exception
import dns.rdata
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from dns.dnssecalgs import get_algorithm_cls
from dns.dnssecalgs.base import GenericPrivateKey
from pydantic import TypeAdapter

from controllers.api.group import DNSSEC_LABEL, GROUP
from controllers.providers.hosted.parameters import DnssecPolicy
from kube.objects import ObjectKey, ObjectMeta

RETIRE_ANNOTATION: Final = f"{GROUP}/retire-keys"
"""On a key Secret: the space-separated IDs of the keys to roll over."""
ABANDON_ANNOTATION: Final = f"{GROUP}/abandon-keys"
"""On a key Secret: the IDs of lost keys. The zone becomes unsigned, as if disabled, and then gets new keys."""
NO_DS_ANNOTATION: Final = f"{GROUP}/keys-without-ds"
"""On a key Secret: the IDs of keys that the operator confirms to have no DS record. It lasts while signing is disabled."""
STATE_ENTRY: Final = "state.json"
STANDBY_ENTRY: Final = "standby.json"
"""A restored or imported state. It replaces the current one if the parent's DS records refer only to its keys."""
RESTORE_HINT: Final = "Restore it from a backup, or run `dns-api dnssec reset`."
RSA_ALGORITHMS: Final = (8, 10)
CURVES: Final = {13: ec.SECP256R1(), 14: ec.SECP384R1()}
EDDSA_ALGORITHMS: Final = (15, 16)


class KeyUnavailableError(Exception):
    """A zone cannot be signed. The message describes the fix."""


class Role(StrEnum):
    KSK = "KSK"
    ZSK = "ZSK"


class KeyState(StrEnum):
    """A key is in the DNSKEY set in every state. A KSK always signs that set, but only an Active ZSK signs the zone."""

    PUBLISHED = "Published"  # Resolvers may not know the key yet.
    READY = "Ready"  # The parent may add the KSK's DS record.
    ACTIVE = "Active"
    RETIRED = "Retired"  # Cached signatures or DS records may still refer to the key.


@dataclass(frozen=True)
class Key:
    """A public key in one role. `due_s` is the Unix time of its next step, once the evidence for that step exists."""

    role: Role
    dnskey: str
    state: KeyState
    created_s: int
    due_s: int | None = None

    @cached_property
    def record(self) -> Any:
        return dns.rdata.from_text("IN", "DNSKEY", self.dnskey)

    @cached_property
    def tag(self) -> int:
        return dns.dnssec.key_id(self.record)

    @property
    def algorithm(self) -> int:
        return int(self.record.algorithm)

    @property
    def id(self) -> str:
        return f"{self.role}-{self.tag}"

    @property
    def entry(self) -> str:
        """The name of the private key in the Secret."""
        return f"{self.algorithm}-{self.tag}.pem"


@lru_cache(maxsize=4096)
def ds_record(domain: str, key: Key, digest: str = "SHA256") -> str:
    record = dns.dnssec.make_ds(f"{domain}.", key.record, digest, policy=dns.dnssec.allow_all_policy)
    return record.to_text(chunksize=0).upper()


@dataclass(frozen=True, slots=True)
class CacheBound:
    """A current TTL, and the Unix time until which records with an earlier, higher TTL may be cached."""

    ttl_s: int = 0
    until_s: int = 0

    def observe(self, ttl_s: int, now_s: int) -> CacheBound:
        return CacheBound(ttl_s, self.expiry_s(now_s) if ttl_s < self.ttl_s else self.until_s)

    def expiry_s(self, now_s: int) -> int:
        return max(self.until_s, now_s + self.ttl_s)


@dataclass(frozen=True, slots=True)
class KeyRing:
    """The persistent DNSSEC state of a zone. Keys are ordered by age.

    `revision` increases with each write, and is 0 for imported keys that have not been used yet. `policy` is the last
    valid one. `unsign_s` is the Unix time at which a disabled zone can drop its signatures.
    """

    keys: tuple[Key, ...]
    revision: int = 0
    policy: DnssecPolicy = DnssecPolicy()  # noqa: RUF009 - immutable
    zone_ttl: CacheBound = CacheBound()
    dnskey_ttl: CacheBound = CacheBound()
    ds_ttl: CacheBound = CacheBound()
    unsign_s: int | None = None

    def select(self, role: Role, *states: KeyState) -> list[Key]:
        return [key for key in self.keys if key.role is role and (not states or key.state in states)]

    @property
    def offered(self) -> list[Key]:
        """The keys that the parent should have DS records for."""
        return self.select(Role.KSK, KeyState.READY, KeyState.ACTIVE) if self.policy.enabled else []

    @property
    def accepts_standby(self) -> bool:
        """Whether the keys are in use, but the parent is not known to refer to them."""
        return bool(self.keys and self.revision) and not self.select(Role.KSK, KeyState.ACTIVE, KeyState.RETIRED)

    def encode(self) -> str:
        return _RING.dump_json(self).decode()


_RING: Final = TypeAdapter(KeyRing)


@lru_cache(maxsize=1024)
def parse_ring(text: str | bytes) -> KeyRing | None:
    """Parse a stored state, or return None if it is invalid."""
    with suppress(ValueError, dns.exception.DNSException):
        ring = _RING.validate_json(text)
        groups = ring.keys, ring.select(Role.KSK), ring.select(Role.ZSK, KeyState.ACTIVE)
        if len({frozenset(key.algorithm for key in keys) for keys in groups}) == 1:  # RFC 4035 section 2.2
            return ring
    return None


def generate_key(role: Role, algorithm: int, now_s: int, used_tags: Collection[int]) -> tuple[Key, bytes]:
    """Return a new Published key and its private key in PEM format."""
    factory: Any = get_algorithm_cls(algorithm)
    while True:
        private = factory.generate(2048) if algorithm in RSA_ALGORITHMS else factory.generate()
        record = private.public_key().to_dnskey(257 if role is Role.KSK else 256)
        key = Key(role, record.to_text(chunksize=0), KeyState.PUBLISHED, now_s)
        if key.tag not in used_tags:
            return key, private.to_pem()


def load_private_key(key: Key, pem: bytes) -> GenericPrivateKey | None:
    """Return the private key, or None if it is unreadable or belongs to another public key."""
    try:
        private = get_algorithm_cls(key.algorithm).from_pem(pem)
        return private if private.public_key().to_dnskey(key.record.flags) == key.record else None
    except Exception:  # noqa: BLE001 - the libraries raise many unrelated types for damaged keys
        return None


def bind_to_pem(algorithm: int, fields: Mapping[str, str]) -> bytes:
    """Convert the fields of a BIND private key file. Raises KeyError or ValueError."""

    def numbers(*names: str) -> list[int]:
        return [int.from_bytes(b64decode(fields[name])) for name in names]

    factory: Any = get_algorithm_cls(algorithm)
    if algorithm in EDDSA_ALGORITHMS:
        private = factory.key_cls.from_private_bytes(b64decode(fields["PrivateKey"]))
    elif algorithm in CURVES:
        private = ec.derive_private_key(numbers("PrivateKey")[0], CURVES[algorithm])
    else:
        e, n, d, p, q = numbers("PublicExponent", "Modulus", "PrivateExponent", "Prime1", "Prime2")
        private = rsa.RSAPrivateNumbers(
            p, q, d, d % (p - 1), d % (q - 1), pow(q, -1, p), rsa.RSAPublicNumbers(e, n)
        ).private_key()
    return bytes(factory(private).to_pem())


def secret_name(namespace: str, domain: str) -> str:
    """Return the name of a zone's Secret. A recreated Zone finds its keys, but another namespace's Zone does not."""
    readable = "".join(each if each.isalnum() else "-" for each in domain[:30]).strip("-")
    return f"{readable or 'zone'}-{hashlib.sha256(f'{namespace}/{domain}'.encode()).hexdigest()[:32]}"


@dataclass(frozen=True, slots=True, repr=False)
class KeySecret:
    """A Secret in the key namespace."""

    meta: ObjectMeta
    data: Mapping[str, bytes]

    @classmethod
    def parse(cls, obj: Mapping[str, Any]) -> KeySecret:
        return cls(
            ObjectMeta.parse(obj), {name: b64decode(text or "") for name, text in (obj.get("data") or {}).items()}
        )


def merge_keys(live: Mapping[str, str], saved: Mapping[str, str]) -> dict[str, str]:
    """Add the data of a saved Secret to a live one. Private keys are repaired, but a valid state is never rolled back."""
    data = {**live, **{entry: text for entry, text in saved.items() if entry.endswith(".pem")}}
    ring = parse_ring(b64decode(live.get(STATE_ENTRY) or ""))
    if STATE_ENTRY in saved and (ring is None or ring.accepts_standby):
        data[STANDBY_ENTRY if ring else STATE_ENTRY] = saved[STATE_ENTRY]
    return data


def build_secret(
    key: ObjectKey, ring: KeyRing, pems: Mapping[str, bytes], old: ObjectMeta | None = None
) -> dict[str, Any]:
    """Build a Secret that replaces `old`. Private keys and requests for keys that have left the ring are dropped."""
    standby = parse_ring(pems.get(STANDBY_ENTRY, b"")) if ring.accepts_standby else None
    kept = [STANDBY_ENTRY, *(each.entry for each in standby.keys)] if standby else []
    data = {entry: pems[entry] for entry in (*kept, *(each.entry for each in ring.keys)) if entry in pems}
    data[STATE_ENTRY] = ring.encode().encode()
    metadata: dict[str, Any] = {**key._asdict(), "labels": {**(old.labels if old else {}), DNSSEC_LABEL: "keys"}}
    if old is not None:
        annotations = dict(old.annotations)
        for name in (RETIRE_ANNOTATION, ABANDON_ANNOTATION, NO_DS_ANNOTATION):
            ids = {each.id for each in ring.keys}.intersection(annotations.pop(name, "").split())
            if ids and not (name == NO_DS_ANNOTATION and ring.policy.enabled):
                annotations[name] = " ".join(sorted(ids))
        metadata |= {
            "resourceVersion": old.resource_version,
            "annotations": annotations,
            "finalizers": old.finalizers,
        }
    encoded = {name: b64encode(value).decode() for name, value in data.items()}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": encoded}
