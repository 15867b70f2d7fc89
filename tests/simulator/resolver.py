"""The caches of all validating resolvers at once, for one zone. It uses only dnspython.

Some resolver may have fetched any record at the last moment at which it was served, and keeps it for its TTL. So every
DS set, DNSKEY set and signature that can be cached at one time must fit every other (RFC 6781 section 4.1).
"""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from math import inf
from typing import Final

import dns.dnssec
import dns.exception
import dns.message
import dns.name
import dns.rdata
import dns.rrset
from dns.rdatatype import RdataType

_DENIALS: Final = (RdataType.NSEC, RdataType.NSEC3)


@dataclass(frozen=True, slots=True)
class Signed:
    """An RRset with its signatures. Both can be empty."""

    name: dns.name.Name
    ttl_s: int
    rdatas: frozenset[dns.rdata.Rdata]
    signatures: frozenset[dns.rdata.Rdata] = frozenset()

    def __str__(self) -> str:
        types = {each.rdtype.name for each in self.rdatas}
        tags = sorted(each.key_tag for each in self.signatures)  # type: ignore[attr-defined]
        return f"{self.name} {'/'.join(types)} (signed by {tags})"


@dataclass
class _Entry:
    """Equal records of several servers share an entry. It compares by identity, because hashing rdata is slow."""

    records: Signed
    servers: int = 0
    expires_at: float = inf

    __hash__ = object.__hash__
    __eq__ = object.__eq__


class ResolverCaches:
    """Call `see` whenever an answer may have changed, and then `problems`. Times are Unix times."""

    def __init__(self, domain: str) -> None:
        self._origin = dns.name.from_text(domain)
        self._served: dict[tuple[str, str, str], list[_Entry]] = {}
        self._entries: dict[str, dict[Signed, _Entry]] = {"DS": {}, "DNSKEY": {}, "data": {}}
        self._validity: dict[tuple[_Entry, _Entry], list[tuple[int, int]]] = {}

    @property
    def is_secure(self) -> bool:
        """Whether some resolver has a DS record, and so rejects unsigned answers."""
        return bool(self._entries["DS"])

    def see_ds(self, server: str, rdatas: frozenset[dns.rdata.Rdata], ttl_s: int, now: float) -> None:
        """Note the DS records that a server of the parent has."""
        found = [Signed(self._origin, ttl_s, rdatas)] if rdatas else []
        self._replace("DS", (server, "", "DS"), found, now)

    def see(self, server: str, reply: dns.message.Message, now: float) -> None:
        """Note the reply of one of the zone's servers to a query with the DO bit."""
        question = reply.question[0]
        key = (server, str(question.name), question.rdtype.name)
        found = list(_records_of(reply, self._origin))
        if question.rdtype != RdataType.DNSKEY:
            self._replace("data", key, found, now)
        elif reply.answer or not found:
            self._replace("DNSKEY", key, found, now)
        else:  # The zone has no keys, and resolvers cache that too.
            self._replace("DNSKEY", key, [Signed(self._origin, found[0].ttl_s, frozenset())], now)

    def forget(self, server: str, now: float) -> None:
        """Note that resolvers no longer reach a server. What they have from it stays in their caches."""
        for key in [each for each in self._served if each[0] == server]:
            self._release(self._served.pop(key), now)

    def problems(self, now: float) -> Iterator[str]:
        """Yield the reasons for which some resolver would answer SERVFAIL."""
        for kind, entries in self._entries.items():
            self._entries[kind] = {records: each for records, each in entries.items() if each.expires_at > now}
        if not self.is_secure:
            return
        for keys in self._entries["DNSKEY"].values():
            for ds in self._entries["DS"].values():
                if not self._is_valid(keys, ds, now):
                    yield f"no key of {_describe(ds)} validates {_describe(keys)}"
            for data in self._entries["data"].values():
                if not self._is_valid(data, keys, now):
                    yield f"no key of {_describe(keys)} validates {_describe(data)}"

    def _replace(self, kind: str, key: tuple[str, str, str], found: list[Signed], now: float) -> None:
        entries = [self._entries[kind].setdefault(each, _Entry(each)) for each in found]
        for entry in entries:
            entry.servers += 1
            entry.expires_at = inf
        self._release(self._served.get(key, []), now)
        self._served[key] = entries

    def _release(self, entries: list[_Entry], now: float) -> None:
        for entry in entries:
            entry.servers -= 1
            if entry.servers == 0:
                entry.expires_at = now + entry.records.ttl_s

    def _is_valid(self, data: _Entry, trusted: _Entry, now: float) -> bool:
        if (data, trusted) not in self._validity:
            self._validity[data, trusted] = list(self._periods(data.records, trusted.records))
        # A resolver does not keep a record beyond the end of its signature (RFC 4035 section 5.3.3).
        is_only_cached = data.servers == 0
        return any(is_only_cached or start <= now <= end for start, end in self._validity[data, trusted])

    def _periods(self, data: Signed, trusted: Signed) -> Iterator[tuple[int, int]]:
        """Yield the validity period of each signature by a trusted key. `trusted` is a DS or DNSKEY set."""
        keys = [each for each in trusted.rdatas if each.rdtype == RdataType.DNSKEY]
        for ds in (each for each in trusted.rdatas if each.rdtype == RdataType.DS):
            digest = ds.digest_type  # type: ignore[attr-defined]
            keys += [key for key in data.rdatas if dns.dnssec.make_ds(self._origin, key, digest) == ds]
        for signature in data.signatures:
            if any(_verifies(data.name, data.rdatas, signature, self._origin, key) for key in keys):
                yield signature.inception, signature.expiration  # type: ignore[attr-defined]


@lru_cache(maxsize=4096)
def _verifies(
    name: dns.name.Name,
    rdatas: frozenset[dns.rdata.Rdata],
    signature: dns.rdata.Rdata,
    origin: dns.name.Name,
    key: dns.rdata.Rdata,
) -> bool:
    if name.is_wild():  # A higher wildcard can match such a name, which dnspython accepts only for ordinary names.
        name = dns.name.from_text("any", name.parent())
    rrset = dns.rrset.from_rdata_list(name, 0, rdatas)
    keys = dns.rrset.from_rdata(origin, 0, key)
    try:
        dns.dnssec.validate_rrsig(rrset, signature, {origin: keys}, now=signature.inception)  # type: ignore[arg-type, attr-defined]
    except dns.exception.ValidationFailure:
        return False
    return True


def _records_of(reply: dns.message.Message, origin: dns.name.Name) -> Iterator[Signed]:
    """Yield the RRsets of a reply that the zone must sign."""
    section = reply.answer or reply.authority
    is_from_other_zone = any(each.rdtype == RdataType.SOA and each.name != origin for each in section)
    if is_from_other_zone:
        return
    has_dname = any(each.rdtype == RdataType.DNAME for each in section)
    for rrset in section:
        if has_dname and rrset.rdtype == RdataType.CNAME:
            continue  # It is synthesized, and has no signature (RFC 6672 section 5.3.1).
        is_delegation = rrset.rdtype == RdataType.NS and rrset.name != origin
        if is_delegation or rrset.rdtype == RdataType.RRSIG:
            continue
        signatures = reply.get_rrset(section, rrset.name, rrset.rdclass, RdataType.RRSIG, rrset.rdtype)
        yield Signed(rrset.name, rrset.ttl, frozenset(rrset), frozenset(signatures or ()))


def _describe(entry: _Entry) -> str:
    records = entry.records
    tags = [dns.dnssec.key_id(each) for each in records.rdatas if each.rdtype == RdataType.DNSKEY]  # type: ignore[arg-type]
    tags += [each.key_tag for each in records.rdatas if each.rdtype == RdataType.DS]  # type: ignore[attr-defined]
    state = "served" if entry.servers else "cached"
    return f"the {state} {records}" + (f" with the keys {sorted(tags)}" if tags else "")


def proves_zone_cut(reply: dns.message.Message) -> bool:
    """Return whether a signed parent's reply to a DS query shows a delegation (RFC 4035 section 5.2)."""
    if any(each.rdtype == RdataType.DS for each in reply.answer):
        return True
    name = reply.question[0].name
    for rrset in (each for each in reply.authority if each.rdtype in _DENIALS):
        is_about_name = rrset.name == name or rrset.name[0].decode().upper() == dns.dnssec.nsec3_hash(name, None, 0, 1)
        if is_about_name and "NS" in rrset[0].to_text().split():
            return True
    return False


def proves_absence(reply: dns.message.Message) -> bool:
    """Return whether the NSEC or NSEC3 records of a negative reply exclude its question (RFC 4035 section 5.4).

    It does not examine the proofs for the closest encloser and the wildcard, beyond that one record must cover a name.
    """
    question = reply.question[0]
    ancestors = [question.name.split(depth)[1] for depth in range(1, len(question.name) + 1)]
    hashes = [dns.dnssec.nsec3_hash(each, None, 0, 1) for each in ancestors]
    for rrset in (each for each in reply.authority if each.rdtype in _DENIALS):
        fields = rrset[0].to_text(relativize=False).split()
        if rrset.rdtype == RdataType.NSEC:
            is_match = rrset.name == question.name
            is_covered = _is_between(rrset.name, question.name, dns.name.from_text(fields[0]))
        else:
            owner = rrset.name[0].decode().upper()
            is_match = owner == hashes[-1]
            is_covered = any(_is_between(owner, each, fields[4].upper()) for each in hashes)
        if is_covered or (is_match and question.rdtype.name not in fields):
            return True
    return False


def _is_between(first: dns.name.Name | str, name: dns.name.Name | str, following: dns.name.Name | str) -> bool:
    is_last = following <= first
    if is_last:
        return first < name or name < following
    return first < name < following
