"""Incremental zone signing (RFC 4035 section 2). Names in this module are relative to the zone."""

import asyncio
from base64 import b64encode
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from dns.dnssecalgs.base import GenericPrivateKey

from controllers.api.routing import ROUTED_TYPES
from controllers.providers.hosted.dnssec.denial import NSEC3_PARAMETERS, Nsec3Chain, NsecChain
from controllers.providers.hosted.dnssec.keys import ClockMargin, Key, KeyRing, KeyState, Role, ds_record
from controllers.providers.hosted.dnssec.rrsig import Rdatas, Records, SignatureFields, SigningKey, Validity
from controllers.providers.hosted.parameters import ZoneHeader
from controllers.providers.hosted.zoneunit.snapshot import (
    DerivedEntries,
    RecordKey,
    SnapshotEntries,
    SnapshotEntry,
    changed_keys,
)
from lib.base.model import encode_canonical
from lib.zonemodel.hosted_zone import SIGNER_TYPES, HostedRecordSet, Variant
from lib.zonemodel.name import APEX, OwnerName, WireName, ancestors, owner_fqdn, to_wire
from lib.zonemodel.rdtype import CDNSKEY, CDS, DNSKEY, DS, NS, NSEC3PARAM, RRSIG, SOA
from lib.zonemodel.records import encode_bodies
from lib.zonemodel.records.rdata import parse_rdata
from lib.zonemodel.rrset import RRset
from lib.zonemodel.snapshot import Snapshot, apex_soa, encode_values, name_server_addresses, page_index, rrsets

MAX_DNSKEY_TTL_S: Final = 3600
CLOCK_SKEW_S: Final = 3600
"""Signatures start this long before they are made, for validators whose clocks are behind."""
REFRESH_BATCHES: Final = 64
MAX_INLINE_CHANGES: Final = 100
_DELETION_REQUEST: Final = {CDS: {b"\x00\x00\x00\x00\x00"}, CDNSKEY: {b"\x00\x00\x03\x00\x00"}}
"""`CDS 0 0 0 00` and `CDNSKEY 0 3 0 AA==` ask the parent to delete the DS set (RFC 8078 section 4)."""
_GENERATED_TYPES: Final = {each.code: each for each in SIGNER_TYPES.values()}


def is_key_rrset(name: str, rdtype: int) -> bool:
    """Return whether an RRset is generated from the zone's keys, and therefore signed by the KSKs."""
    return name == APEX and rdtype in (DNSKEY, CDS, CDNSKEY)


@dataclass(frozen=True, slots=True)
class SigningConfig:
    """The part of a key ring that determines the signed zone. `apex` has the generated rdata by type."""

    ksks: tuple[SigningKey, ...]
    zsks: tuple[SigningKey, ...]
    apex: Mapping[int, Rdatas]
    validity_s: int
    clock_margin: ClockMargin

    @classmethod
    def build(cls, domain: str, ring: KeyRing, private: Mapping[str, GenericPrivateKey]) -> SigningConfig:
        """`private` must have the private key of every KSK and Active ZSK, by its entry in the Secret."""

        def signing_key(key: Key) -> SigningKey:
            return SigningKey(to_wire(domain), key.algorithm, key.tag, private[key.entry])

        return cls(
            ksks=tuple(map(signing_key, ring.select(Role.KSK))),
            zsks=tuple(map(signing_key, ring.select(Role.ZSK, KeyState.ACTIVE))),
            apex=_apex_rdatas(domain, ring),
            validity_s=ring.policy.signature_validity,
            clock_margin=ring.clock_margin,
        )

    def new_validity(self, now_s: int) -> Validity:
        """Return the longest period for a signature that is made now."""
        inception_s = now_s - self.clock_margin.past_s - CLOCK_SKEW_S
        expiration_s = now_s + self.clock_margin.future_s + self.validity_s
        return Validity(max(inception_s, 0), expiration_s)  # A host without a hardware clock starts in 1970.

    def refresh_s(self, expiration_s: int) -> int:
        """Return the Unix time at which to replace a signature. The remaining half covers an outage of the manager."""
        return expiration_s - self.clock_margin.future_s - self.validity_s // 2

    def can_keep(self, signature: SignatureFields, now_s: int) -> bool:
        """Return whether the period of an existing signature is still suitable."""
        earliest_possible_s = now_s - self.clock_margin.past_s
        if signature.inception_s > earliest_possible_s:  # It was made while the clock was ahead.
            return False
        if now_s >= self.refresh_s(signature.expiration_s):
            return False
        # A longer signature was made before signatureValidity was lowered, or with a margin that has ended.
        return signature.expiration_s <= self.new_validity(now_s).expiration_s + CLOCK_SKEW_S


def _apex_rdatas(domain: str, ring: KeyRing) -> dict[int, Rdatas]:
    rdatas = {DNSKEY: {key.record.to_wire() for key in ring.keys}}
    if ring.offered:
        rdatas[CDNSKEY] = {key.record.to_wire() for key in ring.offered}
        rdatas[CDS] = {parse_rdata(DS, ds_record(domain, key)) for key in ring.offered}
    if not ring.policy.enabled:
        rdatas.update(_DELETION_REQUEST)
    if ring.policy.nsec3:
        rdatas[NSEC3PARAM] = {NSEC3_PARAMETERS}
    return {rdtype: tuple(sorted(each)) for rdtype, each in rdatas.items()}


class WireEntry(NamedTuple):
    """A generated record set in a snapshot page."""

    key: RecordKey
    json: bytes


class _SignatureStore:
    """The signatures at each name, indexed by the first expiration among them."""

    def __init__(self) -> None:
        self._by_name: dict[str, Rdatas] = {}
        self.names_by_expiration: defaultdict[int, set[str]] = defaultdict(set)

    def get(self, name: str) -> Rdatas:
        return self._by_name.get(name, ())

    def replace(self, name: str, signatures: Rdatas) -> None:
        old = self._by_name.pop(name, ())
        if old:
            old_expiration_s = _first_expiration_s(old)
            self.names_by_expiration[old_expiration_s].remove(name)
            if not self.names_by_expiration[old_expiration_s]:
                del self.names_by_expiration[old_expiration_s]
        if signatures:
            self._by_name[name] = signatures
            self.names_by_expiration[_first_expiration_s(signatures)].add(name)


def _first_expiration_s(signatures: Rdatas) -> int:
    return min(SignatureFields.parse(each).expiration_s for each in signatures)


type _PreviousZone = Mapping[tuple[WireName, int], Records]
"""The RRsets of an earlier signed form of the zone, by owner and type."""


class ZoneSigner:
    """The signed form of a zone under one header and configuration.

    The first update reuses the valid signatures in `previous`, so a restart or a new configuration signs only what changed.
    """

    def __init__(self, header: ZoneHeader, config: SigningConfig, previous: Iterable[RRset] = ()) -> None:
        self.header = header
        self.config = config
        self.dnskey_ttl_s = min(header.soa.ttl, MAX_DNSKEY_TTL_S)
        self._previous = previous
        self._header_records = _header_records(header)
        chain_type = Nsec3Chain if NSEC3PARAM in config.apex else NsecChain
        self._chain = chain_type(header.domain_name, self._authoritative_types)

        # The input and the result of the last update.
        self._unsigned: SnapshotEntries = {}
        self._signed: SnapshotEntries = {}
        self._nodes: dict[str, dict[int, Records]] = {}
        self._signatures = _SignatureStore()
        self._ttl_counts: Counter[int] = Counter()
        self._updated_s = 0

        # The work of the update in progress. None deletes an entry.
        self._changed_types: defaultdict[str, set[int]] = defaultdict(set)
        self._changed_entries: dict[RecordKey, Any] = {}

    @property
    def expiration_s(self) -> int:
        """The Unix time at which the first signature expires."""
        return min(self._signatures.names_by_expiration, default=0)

    @property
    def refresh_s(self) -> int:
        """The Unix time from which `update` replaces signatures even if no record changes."""
        return self.config.refresh_s(self.expiration_s)

    @property
    def max_ttl_s(self) -> int:
        """How long a validator can cache any record of the zone."""
        highest_s = max(ttl_s for ttl_s, count in self._ttl_counts.items() if count)
        return min(highest_s, self.config.validity_s)

    def rrsets(self) -> Iterable[RRset]:
        """Yield the signed zone, as the `previous` argument of another signer."""
        for name, node in self._nodes.items():
            owner = self._wire_name(name)
            for rdtype, records in node.items():
                yield RRset(owner, rdtype, records.ttl_s, records.rdatas)
            yield RRset(owner, RRSIG, 0, self._signatures.get(name))

    def sign_soa(self, serial: int, now_s: int) -> list[str]:
        """Return the base64 RRSIG rdata of the SOA record with `serial`."""
        soa = apex_soa(_empty_snapshot(self.header, serial))
        records = Records(soa.ttl_s, soa.rdatas)
        validity = self.config.new_validity(now_s)
        signatures = (key.sign(self.header.domain_name, SOA, records, validity) for key in self.config.zsks)
        return [b64encode(each).decode() for each in signatures]

    async def sign(self, entries: SnapshotEntries, now_s: int) -> SnapshotEntries:
        """Call `update`, in a thread if it may take long."""
        is_small_edit = self._updated_s <= now_s < self.refresh_s and self._count_changes(entries) <= MAX_INLINE_CHANGES
        if is_small_edit:
            return self.update(entries, now_s)
        return await asyncio.to_thread(self.update, entries, now_s)

    def _count_changes(self, entries: SnapshotEntries) -> int:
        """Return the number of changed record sets and of their variants."""
        changed = changed_keys(self._unsigned, entries)
        weighted = [entries[key] for key in changed if key in entries and entries[key].has_variants]
        return len(changed) + sum(len(entry.record.variants or ()) for entry in weighted)

    def update(self, entries: SnapshotEntries, now_s: int) -> SnapshotEntries:
        """Return `entries` plus a WireEntry for each generated record set, except the SOA's signatures."""
        if not self._nodes:
            self._load_header_and_keys()
        self._load_changes(entries)
        self._mark_names_below_changed_delegations()
        self._update_chain()
        previous = {(each.owner, each.rdtype): Records(each.ttl_s, each.rdatas) for each in self._previous}
        for name in self._names_to_refresh(now_s).union(self._changed_types):
            self._sign_name(name, self._signatures_of_unchanged_rrsets(name, previous), now_s)
        self._updated_s = now_s
        return self._finish_update()

    def _load_header_and_keys(self) -> None:
        for (name, rdtype), records in self._header_records.items():
            self._set_rrset(name, rdtype, records)
        for rdtype, rdatas in self.config.apex.items():
            self._set_generated_rrset(APEX, rdtype, Records(self.dnskey_ttl_s, rdatas))

    def _load_changes(self, entries: SnapshotEntries) -> None:
        for key in changed_keys(self._unsigned, entries):
            name, rdtype = key.name, key.type.code
            if is_key_rrset(name, rdtype):  # Published before the zone was signed. The generated RRset replaces it.
                continue
            entry = entries.get(key)
            self._changed_entries[key] = entry
            if entry is None:  # It may have overridden the address of a name server.
                self._set_rrset(name, rdtype, self._header_records.get((name, rdtype)))
            else:
                record = entry.record
                self._set_rrset(name, rdtype, Records(record.ttl, encode_bodies(record)))
                if entry.has_variants:  # They can change while the RRset stays the same.
                    self._changed_types.setdefault(name, set())
        self._unsigned = entries

    def _mark_names_below_changed_delegations(self) -> None:
        """A new delegation hides the names below it, and a removed one reveals them."""
        cuts = {name for name, types in self._changed_types.items() if NS in types} - {APEX}
        if not cuts:
            return
        for name in self._nodes:
            if not cuts.isdisjoint(ancestors(name)):
                self._changed_types.setdefault(name, set())

    def _update_chain(self) -> None:
        ttl_s = min(self.header.soa.ttl, self.header.soa.minimum)  # RFC 9077
        for name, rdata in self._chain.update(self._changed_types).items():
            records = None if rdata is None else Records(ttl_s, (rdata,))
            self._set_generated_rrset(name, self._chain.rdtype, records)

    def _names_to_refresh(self, now_s: int) -> set[str]:
        if now_s < self._updated_s:  # The clock went back, so any signature may not be valid yet.
            return set(self._nodes)
        due: set[str] = set()
        for expiration_s, names in self._signatures.names_by_expiration.items():
            if now_s >= self.config.refresh_s(expiration_s):
                due |= names
        return due

    def _signatures_of_unchanged_rrsets(self, name: str, previous: _PreviousZone) -> list[bytes]:
        # Only the first update of a signer has a previous zone. A restart or a change of keys or clock creates a signer.
        has_previous_zone = bool(previous)
        if has_previous_zone:
            # The clock margin has an end only after a clock jump, which may have made the SOA's signature invalid.
            # The SOA is signed only when a new snapshot is written, and new signatures at the apex force one.
            clock_has_jumped = self.config.clock_margin.until_s is not None
            if name == APEX and clock_has_jumped:
                return []
            owner = self._wire_name(name)
            signatures = previous.get((owner, RRSIG), Records(0, ())).rdatas
            node = self._nodes.get(name, {})
            changed = {rdtype for rdtype, records in node.items() if previous.get((owner, rdtype)) != records}
        else:
            signatures = self._signatures.get(name)
            changed = self._changed_types.get(name, set())
        return [each for each in signatures if SignatureFields.parse(each).type_covered not in changed]

    def _sign_name(self, name: str, existing: Iterable[bytes], now_s: int) -> None:
        """Give each RRset at a name one signature per key, taken from `existing` if possible."""
        reusable = {}
        for signature in existing:
            fields = SignatureFields.parse(signature)
            if self.config.can_keep(fields, now_s):
                reusable[fields.type_covered, fields.algorithm, fields.key_tag] = signature
        fqdn = owner_fqdn(OwnerName(name), self.header.domain_name)
        validity = self._staggered_validity(name, now_s)
        signatures = []
        for rdtype in self._types_to_sign(name):
            keys = self.config.ksks if is_key_rrset(name, rdtype) else self.config.zsks
            for key in keys:
                reused = reusable.get((rdtype, key.algorithm, key.tag))
                signatures.append(reused or key.sign(fqdn, rdtype, self._nodes[name][rdtype], validity))
        rdatas = tuple(sorted(signatures))
        self._signatures.replace(name, rdatas)
        # Name servers give each signature the TTL of the RRset that it covers.
        self._emit(name, RRSIG, Records(0, rdatas) if rdatas else None)
        for record_type in ROUTED_TYPES:
            entry = self._unsigned.get(RecordKey(name, record_type))
            if entry is not None and entry.has_variants:
                self._changed_entries[entry.key] = self._sign_variants(fqdn, entry.record, rdatas)

    def _sign_variants(self, fqdn: str, record: HostedRecordSet, signatures: Rdatas) -> SnapshotEntry:
        """Sign each variant with the keys and validity of the record set's own signatures among `signatures`.

        The variants are thereby renewed and rolled over with the record set. Signing is repeatable, so they need no state
        to stay the same after a restart.
        """
        rdtype = record.type.code
        keys = {(key.algorithm, key.tag): key for key in self.config.zsks}
        own = [fields for fields in map(SignatureFields.parse, signatures) if fields.type_covered == rdtype]

        def sign(variant: Variant) -> Iterator[str]:
            records = Records(record.ttl, encode_values(record.type, variant.values))
            for fields in own:
                key, validity = (
                    keys[fields.algorithm, fields.key_tag],
                    Validity(fields.inception_s, fields.expiration_s),
                )
                yield b64encode(key.sign(fqdn, rdtype, records, validity)).decode()

        signed = record.with_signatures(tuple(sign(variant)) or None for variant in record.variants or ())
        return SnapshotEntry.from_record(signed)

    def _staggered_validity(self, name: str, now_s: int) -> Validity:
        """Spread expirations over the last quarter of the validity, so that a zone is refreshed in small batches."""
        longest = self.config.new_validity(now_s)
        batch_interval_s = self.config.validity_s / 4 / REFRESH_BATCHES
        last_batch = longest.expiration_s // batch_interval_s
        # Batches follow the boundaries of snapshot pages, so each rewrites only a few pages.
        batch = last_batch - page_index(name, REFRESH_BATCHES)
        return Validity(longest.inception_s, int(batch * batch_interval_s))

    def _types_to_sign(self, name: str) -> set[int]:
        types = self._authoritative_types(name)
        if name == APEX:
            types.discard(SOA)  # It changes with the serial, so `sign_soa` signs it.
        else:
            types.discard(NS)  # The NS RRset of a delegation belongs to the child (RFC 4035 section 2.2).
        if self._chain.rdtype in self._nodes.get(name, ()):
            types.add(self._chain.rdtype)
        return types

    def _authoritative_types(self, name: str) -> set[int]:
        """Return the types at a name, without its denial record and without those that a delegation hides."""
        for ancestor in ancestors(name):
            if NS in self._nodes.get(ancestor, ()):
                return set()
        types = self._nodes.get(name, {}).keys() - {self._chain.rdtype}
        is_delegation = NS in types and name != APEX
        return types & {NS, DS} if is_delegation else types

    def _finish_update(self) -> SnapshotEntries:
        if self._changed_entries:
            present = {key: entry for key, entry in self._changed_entries.items() if entry is not None}
            self._signed = DerivedEntries(self._signed, set(self._changed_entries), present)
        self._previous = ()
        self._changed_entries = {}
        self._changed_types.clear()
        return self._signed

    def _set_rrset(self, name: str, rdtype: int, records: Records | None) -> bool:
        """Set or delete an RRset, and return whether it changed."""
        node = self._nodes.get(name, {})
        old = node.get(rdtype)
        if old == records:
            return False
        if old is not None:
            self._ttl_counts[old.ttl_s] -= 1
            del node[rdtype]
        if records is not None:
            self._ttl_counts[records.ttl_s] += 1
            node[rdtype] = records
        if node:
            self._nodes[name] = node
        else:
            del self._nodes[name]
        self._changed_types[name].add(rdtype)
        return True

    def _set_generated_rrset(self, name: str, rdtype: int, records: Records | None) -> None:
        if self._set_rrset(name, rdtype, records):
            self._emit(name, rdtype, records)

    def _emit(self, name: str, rdtype: int, records: Records | None) -> None:
        """Put a generated RRset into the result, or delete it from there."""
        key = RecordKey(name, _GENERATED_TYPES[rdtype])
        if records is None:
            self._changed_entries[key] = None
            return
        wire = [b64encode(each).decode() for each in records.rdatas]
        line = {"name": name, "type": str(key.type), "ttl": records.ttl_s, "wire": wire}
        self._changed_entries[key] = WireEntry(key, encode_canonical(line))

    def _wire_name(self, name: str) -> WireName:
        return to_wire(owner_fqdn(OwnerName(name), self.header.domain_name))


def _empty_snapshot(header: ZoneHeader, serial: int) -> Snapshot:
    return Snapshot(header.domain_name, serial, header.soa, header.name_servers, header.transfer, "", {})


def _header_records(header: ZoneHeader) -> dict[tuple[str, int], Records]:
    """Return the RRsets that name servers derive from the header, by name and type: SOA, NS and their addresses."""
    snapshot = _empty_snapshot(header, serial=0)
    found = {}
    for (name, record_type), rrset in name_server_addresses(snapshot).items():
        found[name, record_type.code] = Records(rrset.ttl_s, rrset.rdatas)
    for rrset in rrsets(snapshot):
        if rrset.rdtype in (SOA, NS):
            found[APEX, rrset.rdtype] = Records(rrset.ttl_s, rrset.rdatas)
    return found
