"""Incremental zone signing (RFC 4035 section 2) with an NSEC or NSEC3 chain (RFC 5155, RFC 9276)."""

from __future__ import annotations

import asyncio
import hashlib
import struct
from base64 import b32hexdecode, b32hexencode, b64encode
from bisect import bisect_left, insort
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any, Final, NamedTuple

from dns.dnssecalgs.base import GenericPrivateKey
from dns.rdatatype import RdataType
from dns.rdtypes.util import Bitmap

from controllers.providers.hosted.dnssec.keys import KeyRing, KeyState, Role, ds_record
from controllers.providers.hosted.parameters import ZoneHeader
from controllers.providers.hosted.zoneunit.snapshot import DerivedEntries, RecordKey, SnapshotEntries, changed_keys
from zonemodel.hosted_zone import SIGNER_TYPES
from zonemodel.model import encode_canonical
from zonemodel.name import APEX, OwnerName, WireName, ancestors, owner_fqdn, to_wire
from zonemodel.rdtype import CDNSKEY, CDS, DNSKEY, DS, NS, NSEC, NSEC3, NSEC3PARAM, RRSIG, SOA
from zonemodel.records import encode_bodies
from zonemodel.records.rdata import canonical_rdata, parse_rdata
from zonemodel.rrset import RRset
from zonemodel.snapshot import Snapshot, apex_soa, name_server_addresses, page_index, rrsets

KEY_TYPES: Final = (DNSKEY, CDS, CDNSKEY)
MAX_DNSKEY_TTL_S: Final = 3600
CLOCK_SKEW_S: Final = 3600
REFRESH_BATCHES: Final = 64
MAX_INLINE_CHANGES: Final = 100
_NSEC3_PARAMETERS: Final = b"\x01\x00\x00\x00\x00"
"""SHA-1 without opt-out, extra iterations or salt (RFC 9276 section 3.1)."""
_LOWERCASED_TYPES: Final = frozenset({2, 5, 6, 7, 8, 9, 12, 14, 15, 17, 18, 21, 26, 33, 35, 36, 39})
"""Types whose embedded names are signed in lowercase (RFC 4034 section 6.2)."""
_TYPES: Final = {each.code: each for each in SIGNER_TYPES.values()}

Rdatas = tuple[bytes, ...]


@dataclass(frozen=True, slots=True)
class SigningKey:
    algorithm: int
    tag: int
    private: GenericPrivateKey = field(compare=False, repr=False)


@dataclass(frozen=True, slots=True)
class SigningConfig:
    """The part of a key ring that determines the signed zone. `apex` has the generated rdata by type."""

    ksks: tuple[SigningKey, ...]
    zsks: tuple[SigningKey, ...]
    apex: Mapping[int, Rdatas]
    validity_s: int

    @classmethod
    def build(cls, domain: str, ring: KeyRing, private: Mapping[str, GenericPrivateKey]) -> SigningConfig:
        ksks, zsks = (
            tuple(SigningKey(key.algorithm, key.tag, private[key.entry]) for key in keys)
            for keys in (ring.select(Role.KSK), ring.select(Role.ZSK, KeyState.ACTIVE))
        )
        apex = {
            DNSKEY: {key.record.to_wire() for key in ring.keys},
            CDNSKEY: {key.record.to_wire() for key in ring.offered},
            CDS: {parse_rdata(DS, ds_record(domain, key)) for key in ring.offered},
            NSEC3PARAM: {_NSEC3_PARAMETERS} if ring.policy.nsec3 else set(),
        }
        if not ring.policy.enabled:  # Ask the parent to delete the DS set (RFC 8078 section 4).
            apex |= {CDS: {bytes(5)}, CDNSKEY: {b"\x00\x00\x03\x00\x00"}}
        records = {code: tuple(sorted(each)) for code, each in apex.items() if each}
        return cls(ksks, zsks, records, ring.policy.signature_validity)


class WireEntry(NamedTuple):
    """A generated record set in a snapshot page."""

    key: RecordKey
    json: bytes


class _Records(NamedTuple):
    ttl_s: int
    rdatas: Rdatas


class ZoneSigner:
    """The signed form of a zone under one header and configuration.

    The first update reuses the valid signatures in `previous`, so a restart or a new configuration signs only what changed.
    """

    def __init__(self, header: ZoneHeader, config: SigningConfig, previous: Iterable[RRset] = ()) -> None:
        self.header, self.config = header, config
        self.dnskey_ttl_s = min(header.soa.ttl, MAX_DNSKEY_TTL_S)
        self._previous = previous
        self._origin = to_wire(header.domain_name)
        self._denial = NSEC3 if NSEC3PARAM in config.apex else NSEC
        bare = self._snapshot(0)
        self._defaults = {(name, kind.code): each for (name, kind), each in name_server_addresses(bare).items()}
        self._defaults |= {(APEX, each.rdtype): each for each in rrsets(bare) if each.rdtype in (SOA, NS)}
        self._source: SnapshotEntries = {}
        self._output: SnapshotEntries = {}
        self._nodes: dict[str, dict[int, _Records]] = {}
        self._signatures: dict[str, Rdatas] = {}
        self._expirations: defaultdict[int, set[str]] = defaultdict(set)
        self._ttls: Counter[int] = Counter()
        self._authoritative: set[str] = set()
        self._references: Counter[str] = Counter()  # An empty non-terminal has one for each name below it.
        self._chain: list[tuple[str, str]] = []  # Sort key and name.
        self._dirty: defaultdict[str, set[int]] = defaultdict(set)
        self._updates: dict[RecordKey, Any] = {}

    @property
    def expiration_s(self) -> int:
        """The Unix time at which the first signature expires."""
        return min(self._expirations, default=0)

    @property
    def refresh_s(self) -> int:
        return self.expiration_s - self.config.validity_s // 2

    @property
    def max_ttl_s(self) -> int:
        """How long a validator can cache any record of the zone."""
        return min(max(+self._ttls), self.config.validity_s)

    def rrsets(self) -> Iterable[RRset]:
        for name, node in self._nodes.items():
            owner = self._wire_name(name)
            yield from (RRset(owner, code, *records) for code, records in node.items())
            yield RRset(owner, RRSIG, 0, self._signatures.get(name, ()))

    def sign_soa(self, serial: int, now_s: int) -> list[str]:
        soa = apex_soa(self._snapshot(serial))
        records, expiration_s = _Records(soa.ttl_s, soa.rdatas), now_s + self.config.validity_s
        return [
            b64encode(self._sign(key, APEX, SOA, records, now_s, expiration_s)).decode() for key in self.config.zsks
        ]

    async def sign(self, entries: SnapshotEntries, now_s: int) -> SnapshotEntries:
        """Call `update`, in a thread if it may take long."""
        if now_s >= self.refresh_s or len(changed_keys(self._source, entries)) > MAX_INLINE_CHANGES:
            return await asyncio.to_thread(self.update, entries, now_s)
        return self.update(entries, now_s)

    def update(self, entries: SnapshotEntries, now_s: int) -> SnapshotEntries:
        """Return `entries` plus a WireEntry for each generated record set, except the SOA's signatures."""
        if not self._nodes:
            for (name, code), rrset in self._defaults.items():
                self._put(name, code, _Records(rrset.ttl_s, rrset.rdatas))
            for code, rdatas in self.config.apex.items():
                self._generate(APEX, code, _Records(self.dnskey_ttl_s, rdatas))
        for key in changed_keys(self._source, entries):
            if key.name != APEX or key.type.code not in KEY_TYPES:
                entry = self._updates[key] = entries.get(key)
                default = self._defaults.get((key.name, key.type.code))
                records = _Records(default.ttl_s, default.rdatas) if default else None
                self._put(
                    key.name,
                    key.type.code,
                    _Records(entry.record.ttl, encode_bodies(entry.record)) if entry else records,
                )
        self._source = entries
        self._update_chain()
        previous = {(each.owner, each.rdtype): _Records(each.ttl_s, each.rdatas) for each in self._previous}
        due = (names for each, names in self._expirations.items() if each <= now_s + self.config.validity_s // 2)
        for name in set(self._dirty).union(*due):
            self._sign_name(name, self._reusable(name, previous), now_s)
        if self._updates:
            present = {key: entry for key, entry in self._updates.items() if entry is not None}
            self._output = DerivedEntries(self._output, set(self._updates), present)
        self._previous, self._updates = (), {}
        self._dirty.clear()
        return self._output

    def _put(self, name: str, code: int, records: _Records | None) -> bool:
        """Set or delete an RRset, and return whether it changed."""
        node = self._nodes.setdefault(name, {})
        if old := node.pop(code, None):
            self._ttls[old.ttl_s] -= 1
        if records:
            node[code] = records
            self._ttls[records.ttl_s] += 1
        elif not node:
            del self._nodes[name]
        if old != records:
            self._dirty[name].add(code)
        return old != records

    def _generate(self, name: str, code: int, records: _Records | None) -> None:
        if code == RRSIG or self._put(name, code, records):
            key = RecordKey(name, _TYPES[code])
            self._updates[key] = None
            if records:
                wire = [b64encode(each).decode() for each in records.rdatas]
                line = {"name": name, "type": str(key.type), "ttl": records.ttl_s, "wire": wire}
                self._updates[key] = WireEntry(key, encode_canonical(line))

    def _visible_types(self, name: str) -> set[int]:
        """Return the data types at a name, without those that a delegation hides."""
        if "." in name and any(NS in self._nodes.get(each, ()) for each in ancestors(name)):
            return set()
        types = self._nodes.get(name, {}).keys() - {self._denial}
        return types & {NS, DS} if NS in types and name != APEX else types

    def _update_chain(self) -> None:
        if cuts := {name for name, codes in self._dirty.items() if NS in codes and name != APEX}:
            for name in self._nodes:
                if "." in name and not cuts.isdisjoint(ancestors(name)):
                    self._dirty.setdefault(name, set())
        touched = set(self._dirty)
        for name in self._dirty:
            if step := bool(self._visible_types(name)) - (name in self._authoritative):
                self._authoritative ^= {name}
                for each in (name, *ancestors(name)) if self._denial == NSEC3 else (name,):
                    self._references[each] += step
                    touched.add(each)
        chain, links = self._chain, sorted((self._sort_key(name), name) for name in touched)
        for link in links:
            index = bisect_left(chain, link)
            if chain[index : index + 1] == [link]:
                del chain[index]
            if self._references[link[1]]:
                insort(chain, link)
            else:
                del self._references[link[1]]
                self._generate(link[self._denial == NSEC], self._denial, None)
        for index in {(bisect_left(chain, link) - offset) % len(chain) for link in links for offset in (0, 1)}:
            self._link(*chain[index], *chain[(index + 1) % len(chain)])

    def _link(self, sort_key: str, name: str, next_key: str, next_name: str) -> None:
        types = frozenset(self._visible_types(name))
        if self._denial == NSEC:
            rdata = self._wire_name(next_name) + _bitmap(types | {RRSIG, NSEC})
        else:
            bitmap = _bitmap(types | {RRSIG} if types - {NS} else types)
            name, rdata = sort_key, _NSEC3_PARAMETERS + b"\x14" + b32hexdecode(next_key.upper()) + bitmap
        soa = self.header.soa
        self._generate(name, self._denial, _Records(min(soa.ttl, soa.minimum), (rdata,)))  # RFC 9077

    def _sort_key(self, name: str) -> str:
        if self._denial == NSEC3:
            return b32hexencode(hashlib.sha1(self._wire_name(name), usedforsecurity=False).digest()).decode().lower()
        return "" if name == APEX else "\0".join(reversed(name.split(".")))

    def _reusable(self, name: str, previous: Mapping[Any, _Records]) -> list[bytes]:
        """Return the existing signatures of a name's unchanged RRsets."""
        signatures, changed = self._signatures.get(name, ()), self._dirty[name]
        if previous and (found := previous.get((owner := self._wire_name(name), RRSIG))):
            signatures = found.rdatas
            changed = {code for code, records in self._nodes[name].items() if previous.get((owner, code)) != records}
        return [each for each in signatures if int.from_bytes(each[:2]) not in changed]

    def _sign_name(self, name: str, reusable: Iterable[bytes], now_s: int) -> None:
        config, node = self.config, self._nodes.get(name, {})
        valid = {
            struct.unpack_from("!HB13xH", each): each
            for each in reusable
            if config.validity_s // 2 < _expiration_s(each) - now_s <= config.validity_s + CLOCK_SKEW_S
        }
        # Expirations are spread over the last quarter of the validity. A batch follows page boundaries, to rewrite few.
        step_s = config.validity_s / 4 / REFRESH_BATCHES
        expiration_s = int(((now_s + config.validity_s) // step_s - page_index(name, REFRESH_BATCHES)) * step_s)
        codes = self._visible_types(name) - {SOA if name == APEX else NS} | node.keys() & {self._denial}
        signatures = sorted(
            valid.get((code, key.algorithm, key.tag)) or self._sign(key, name, code, node[code], now_s, expiration_s)
            for code in codes
            for key in (config.ksks if name == APEX and code in KEY_TYPES else config.zsks)
        )
        if old := self._signatures.pop(name, ()):
            self._expirations[first_s := min(map(_expiration_s, old))].remove(name)
            if not self._expirations[first_s]:
                del self._expirations[first_s]
        if signatures:
            self._signatures[name] = tuple(signatures)
            self._expirations[min(map(_expiration_s, signatures))].add(name)
        # Name servers give each signature the TTL of the RRset that it covers.
        self._generate(name, RRSIG, _Records(0, tuple(signatures)) if signatures else None)

    def _sign(self, key: SigningKey, name: str, code: int, records: _Records, now_s: int, expiration_s: int) -> bytes:
        """Build RRSIG rdata (RFC 4034 section 3.1.8.1). `dns.dnssec.sign` would have to parse every record first."""
        fqdn = owner_fqdn(OwnerName(name), self.header.domain_name)
        labels = fqdn.count(".") + (not fqdn.startswith("*."))
        times = expiration_s, now_s - CLOCK_SKEW_S
        head = struct.pack("!HBBIIIH", code, key.algorithm, labels, records.ttl_s, *times, key.tag) + self._origin
        rdatas: Iterable[bytes] = records.rdatas
        if code in _LOWERCASED_TYPES:
            rdatas = sorted({each if each == each.lower() else canonical_rdata(code, each) for each in rdatas})
        prefix = to_wire(fqdn) + struct.pack("!HHI", code, 1, records.ttl_s)
        data = b"".join([prefix + len(each).to_bytes(2) + each for each in rdatas])
        return head + key.private.sign(head + data, deterministic=False)

    def _wire_name(self, name: str) -> WireName:
        return to_wire(owner_fqdn(OwnerName(name), self.header.domain_name))

    def _snapshot(self, serial: int) -> Snapshot:
        header = self.header
        return Snapshot(header.domain_name, serial, header.soa, header.name_servers, header.transfer, "", {})


def _expiration_s(signature: bytes) -> int:
    return int.from_bytes(signature[8:12])


@lru_cache(maxsize=256)
def _bitmap(types: frozenset[int]) -> bytes:
    windows = Bitmap.from_rdtypes([RdataType.make(code) for code in types]).windows
    return b"".join(bytes((number, len(bits))) + bits for number, bits in windows)
