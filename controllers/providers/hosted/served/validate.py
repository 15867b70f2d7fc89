"""Validation of one name server's answers for the apex of a zone (RFC 4035 section 5)."""

from collections.abc import Collection
from dataclasses import dataclass
from typing import Any, Final

import dns.dnssec
import dns.exception
import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rrset
from dns.rdataclass import IN
from dns.rdatatype import DNSKEY, RRSIG, SOA, RdataType
from dns.serial import Serial

from controllers.probe.address import Address
from controllers.probe.answer import Question
from controllers.probe.client import DnsClient
from controllers.providers.hosted.dnssec.keys import DS_DIGESTS
from controllers.providers.hosted.dnssec.status import format_unix_time

TIMEOUT_S: Final = 3.0


@dataclass(frozen=True, slots=True)
class ExpectedZone:
    """What a server must answer.

    Attributes:
        min_serial: The serial that the server claims to serve, if known. A newer one may have arrived since.
        ds: The parent's DS records in uppercase presentation format. Empty if there are none or they are unknown.
    """

    domain: str
    is_signed: bool
    min_serial: int | None = None
    ds: frozenset[str] = frozenset()


class _UnreachableError(Exception):
    pass


class _WrongAnswerError(Exception):
    pass


async def find_problem(client: DnsClient, address: Address, expected: ExpectedZone, now_s: float) -> str | None:
    """Query a server for the SOA and, if the zone is signed, the DNSKEY set. Return what is wrong with the answers.

    A server that cannot be reached has no problem, because the fault may be on the way from here.
    """
    try:
        soa = await _fetch(client, address, expected, SOA)
        serial = soa.records[0].serial
        if expected.min_serial is not None and Serial(serial) < expected.min_serial:
            return f"the serial is {serial}, although the server reports {expected.min_serial}"
        if expected.is_signed:
            dnskey = await _fetch(client, address, expected, DNSKEY)
            dnskey.validate(_trusted_keys(dnskey.records, expected.ds), now_s)
            soa.validate(dnskey.records, now_s)
    except _UnreachableError:
        return None
    except _WrongAnswerError as error:
        return str(error)
    return None


@dataclass(frozen=True, slots=True)
class _SignedRRset:
    records: dns.rrset.RRset
    signatures: tuple[Any, ...]

    def validate(self, keys: dns.rrset.RRset, now_s: float) -> None:
        """Raise _WrongAnswerError unless one of the signatures is by one of `keys` and is valid now."""
        kind = self.records.rdtype.name
        if not self.signatures:
            raise _WrongAnswerError(f"the {kind} RRset is not signed")
        current = [each for each in self.signatures if each.inception <= now_s <= each.expiration]
        if not current:
            start, end = format_unix_time(self.signatures[0].inception), format_unix_time(self.signatures[0].expiration)
            raise _WrongAnswerError(f"the signature of the {kind} RRset is valid only from {start} to {end}")
        for signature in current:
            try:
                dns.dnssec.validate_rrsig(self.records, signature, {keys.name: keys}, now=now_s)
            except dns.exception.DNSException:
                continue
            return
        raise _WrongAnswerError(f"the {kind} RRset has no valid signature by a trusted key")


async def _fetch(client: DnsClient, address: Address, expected: ExpectedZone, rdtype: RdataType) -> _SignedRRset:
    reply = await client.query(address, Question(expected.domain, rdtype, dnssec_ok=expected.is_signed), TIMEOUT_S)
    if not isinstance(reply, dns.message.Message):
        raise _UnreachableError
    apex = dns.name.from_text(expected.domain)
    records = reply.get_rrset(reply.answer, apex, IN, rdtype)
    if records is None or not reply.flags & dns.flags.AA:
        rcode = dns.rcode.to_text(reply.rcode())
        raise _WrongAnswerError(f"the {rdtype.name} query returns {rcode} without an authoritative answer")
    signatures = reply.get_rrset(reply.answer, apex, IN, RRSIG, rdtype)
    return _SignedRRset(records, tuple(signatures or ()))


def _trusted_keys(keys: dns.rrset.RRset, ds: Collection[str]) -> dns.rrset.RRset:
    """Return the keys that the parent refers to. Without DS records, the zone can only vouch for itself."""
    if not ds:
        return keys
    trusted = [key for key in keys if not _ds_records(keys.name, key).isdisjoint(ds)]
    if not trusted:
        raise _WrongAnswerError("no DNSKEY matches the parent's DS records")
    return dns.rrset.from_rdata_list(keys.name, keys.ttl, trusted)


def _ds_records(apex: dns.name.Name, key: Any) -> set[str]:
    records = (dns.dnssec.make_ds(apex, key, digest, policy=dns.dnssec.allow_all_policy) for digest in DS_DIGESTS)
    return {record.to_text(chunksize=0).upper() for record in records}
