"""A zone's keys and their states. The field names of `KeyRing` and its members are persisted as JSON."""

from collections.abc import Collection
from dataclasses import dataclass
from enum import StrEnum
from functools import cached_property, lru_cache
from typing import Any, Final, cast

import dns.dnssec
import dns.exception
import dns.rdata
from cryptography.hazmat.primitives.asymmetric import ec
from dns.dnssecalgs import get_algorithm_cls
from dns.dnssecalgs.base import GenericPrivateKey
from dns.dnssecalgs.ecdsa import PrivateECDSA
from dns.dnssectypes import Algorithm
from pydantic import TypeAdapter

from controllers.api.delegation import describe_dnskey
from controllers.providers.hosted.parameters import DnssecPolicy
from lib.base import system

RSA_ALGORITHMS: Final = (Algorithm.RSASHA256, Algorithm.RSASHA512)
RSA_KEY_BITS: Final = 2048
DS_DIGESTS: Final = ("SHA1", "SHA256", "SHA384")
"""The digest types that a parent may use for the same key."""


class Role(StrEnum):
    KSK = "KSK"
    ZSK = "ZSK"


DNSKEY_FLAGS: Final = {Role.KSK: 257, Role.ZSK: 256}
"""Both roles set the Zone Key bit, and a KSK also sets the Secure Entry Point bit (RFC 4034 section 2.1.1)."""


class KeyState(StrEnum):
    """A key is in the DNSKEY set in every state. A KSK always signs that set, but only an Active ZSK signs the zone."""

    PUBLISHED = "Published"  # Resolvers may not know the key yet.
    READY = "Ready"  # The parent may add the KSK's DS record.
    ACTIVE = "Active"
    RETIRED = "Retired"  # Cached signatures or DS records may still refer to the key.


@dataclass(frozen=True)
class Key:
    """A public key in one role. A combined signing key appears twice, once in each role.

    Attributes:
        dnskey: The DNSKEY rdata in presentation format.
        created_s: Unix time at which the key was generated or imported.
        due_s: Unix time at which the key's waiting period ends, or None if it is not in one.
        is_unannounced: Whether this is a zone's first KSK, whose DS record was never offered or seen in the parent.
            It is false for an imported key, which can have a DS record that dns-api knows nothing about.
    """

    role: Role
    dnskey: str
    state: KeyState
    created_s: int
    due_s: int | None = None
    is_unannounced: bool = False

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
        """The name of the key in messages and annotations, such as `KSK-12345`."""
        return f"{self.role}-{self.tag}"

    @property
    def entry(self) -> str:
        """The name of the private key in the Secret."""
        return f"{self.algorithm}-{self.tag}.pem"

    @property
    def is_in_transition(self) -> bool:
        """Whether the key is being introduced or removed."""
        return self.state in (KeyState.PUBLISHED, KeyState.RETIRED)


@lru_cache(maxsize=4096)
def ds_record(domain: str, key: Key, digest: str = "SHA256") -> str:
    """Return the rdata of a key's DS record in uppercase presentation format (RFC 4034 section 5.3)."""
    record = dns.dnssec.make_ds(f"{domain}.", key.record, digest, policy=dns.dnssec.allow_all_policy)
    return record.to_text(chunksize=0).upper()


@dataclass(frozen=True, slots=True)
class CacheBound:
    """A current TTL, and the Unix time until which records with an earlier, higher TTL may be cached."""

    ttl_s: int = 0
    until_s: int = 0

    def observe(self, ttl_s: int, now_s: int) -> CacheBound:
        """Return the bound after records are found to be served with `ttl_s`."""
        if ttl_s < self.ttl_s:  # A resolver may have fetched the higher TTL a moment ago.
            return CacheBound(ttl_s, self.expiry_s(now_s))
        return CacheBound(ttl_s, self.until_s)

    def expiry_s(self, now_s: int) -> int:
        """Return the Unix time at which all records that were served until `now_s` have left every cache."""
        return max(self.until_s, now_s + self.ttl_s)


@dataclass(frozen=True, slots=True)
class ClockMargin:
    """How far the true time may lie before or after the clock, because the clock has jumped.

    Signatures cover this whole range until the Unix time `until_s`, which is None if the clock is trusted.
    """

    past_s: int = 0
    future_s: int = 0
    until_s: int | None = None


@dataclass(frozen=True, slots=True)
class KeyRing:
    """The persistent DNSSEC state of a zone.

    Attributes:
        keys: The keys in the DNSKEY set, oldest first.
        revision: Increases with each write. It is 0 for imported keys that have not been used yet.
        policy: The last valid policy, which stays in effect while the ZoneClass is unusable.
        zone_ttl: The highest TTL of any record in the zone.
        dnskey_ttl: The TTL of the DNSKEY set.
        ds_ttl: The TTL of the parent's DS set.
        unsign_s: Unix time at which a disabled zone can drop its signatures.
    """

    keys: tuple[Key, ...]
    revision: int = 0
    policy: DnssecPolicy = DnssecPolicy()  # noqa: RUF009 - immutable
    zone_ttl: CacheBound = CacheBound()
    dnskey_ttl: CacheBound = CacheBound()
    ds_ttl: CacheBound = CacheBound()
    unsign_s: int | None = None
    clock_margin: ClockMargin = ClockMargin()

    def select(self, role: Role, *states: KeyState) -> list[Key]:
        """Return the keys of a role, oldest first. Without `states`, keys in any state are selected."""
        states = states or tuple(KeyState)
        return [key for key in self.keys if key.role is role and key.state in states]

    @property
    def offered(self) -> list[Key]:
        """The keys that the parent should have DS records for."""
        if not self.policy.enabled:
            return []
        return self.select(Role.KSK, KeyState.READY, KeyState.ACTIVE)

    @property
    def is_unannounced(self) -> bool:
        """Whether nobody has been given a DS record for these keys, so that no resolver can depend on them."""
        return bool(self.keys) and all(key.is_unannounced for key in self.select(Role.KSK))

    @property
    def dnskeys(self) -> frozenset[str]:
        """The DNSKEY set in the form in which providers report it."""
        return frozenset(describe_dnskey(key.record.to_wire()) for key in self.keys)

    @property
    def is_in_use(self) -> bool:
        """Whether there are keys that the manager has started to sign with."""
        return bool(self.keys) and self.revision > 0

    @property
    def accepts_standby(self) -> bool:
        """Whether the keys are in use, but the parent is not known to refer to them."""
        return self.is_in_use and not self.select(Role.KSK, KeyState.ACTIVE, KeyState.RETIRED)

    def continues(self, other: KeyRing) -> bool:
        """Return whether this is a later state of the keys in `other`."""
        has_common_key = not {key.dnskey for key in self.keys}.isdisjoint(key.dnskey for key in other.keys)
        return has_common_key and self.revision > other.revision

    def encode(self) -> str:
        return _RING.dump_json(self).decode()


_RING: Final = TypeAdapter(KeyRing)


@lru_cache(maxsize=1024)
def parse_ring(text: str | bytes) -> KeyRing | None:
    """Parse a stored state. Return None if it is malformed or its keys cannot sign a zone."""
    try:
        ring = _RING.validate_json(text)
        algorithms = {key.algorithm for key in ring.keys}
    except ValueError, dns.exception.DNSException:
        return None
    # Every algorithm in the DNSKEY set must sign every RRset (RFC 4035 section 2.2).
    for signing_keys in (ring.select(Role.KSK), ring.select(Role.ZSK, KeyState.ACTIVE)):
        if {key.algorithm for key in signing_keys} != algorithms:
            return None
    return ring


def generate_key(role: Role, algorithm: int, now_s: int, used_tags: Collection[int]) -> tuple[Key, bytes]:
    """Return a new Published key whose tag is not in `used_tags`, and its private key in PEM format."""
    while True:
        private = _generate_private_key(algorithm)
        record = private.public_key().to_dnskey(DNSKEY_FLAGS[role])
        key = Key(role, record.to_text(chunksize=0), KeyState.PUBLISHED, now_s)
        if key.tag not in used_tags:
            return key, private.to_pem()


def _generate_private_key(algorithm: int) -> GenericPrivateKey:
    factory: Any = get_algorithm_cls(algorithm)
    if algorithm in RSA_ALGORITHMS:
        return cast(GenericPrivateKey, factory.generate(RSA_KEY_BITS))
    if not issubclass(factory, PrivateECDSA):
        return cast(GenericPrivateKey, factory.generate())
    # The default algorithm draws from `system`, so that a simulated run can be repeated. The 64 extra bits make
    # the bias of the reduction negligible (FIPS 186-5, appendix A.2.1).
    curve = factory.public_cls.curve
    random_bits = int.from_bytes(system.token_bytes(factory.public_cls.octets + 8))
    private_value = random_bits % (curve.group_order - 1) + 1
    return cast(GenericPrivateKey, factory(ec.derive_private_key(private_value, curve)))


def load_private_key(key: Key, pem: bytes) -> GenericPrivateKey | None:
    """Return the private key, or None if it is unreadable or belongs to another public key."""
    try:
        private = get_algorithm_cls(key.algorithm).from_pem(pem)
        public = private.public_key().to_dnskey(key.record.flags)
    except Exception:  # noqa: BLE001 - the libraries raise many unrelated types for damaged keys
        return None
    return private if public == key.record else None
