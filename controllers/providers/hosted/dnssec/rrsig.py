"""Single signatures in wire format (RFC 4034 section 3)."""

import struct
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import cache
from typing import Final, NamedTuple

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from dns.dnssecalgs.base import GenericPrivateKey
from dns.rdataclass import IN
from dns.rdatatype import RdataType

from lib.zonemodel.name import WireName, to_wire
from lib.zonemodel.records.rdata import canonical_rdata

_LOWERCASED_TYPES: Final = frozenset(
    RdataType[name]
    for name in (
        *("NS", "CNAME", "SOA", "MB", "MG", "MR", "PTR", "MINFO", "MX"),
        *("RP", "AFSDB", "RT", "PX", "SRV", "NAPTR", "KX", "DNAME"),
    )
)
"""Types whose embedded names are signed in lowercase (RFC 4034 section 6.2)."""
_FIXED_FIELDS: Final = struct.Struct("!HBBIIIH")

type Rdatas = tuple[bytes, ...]


class Records(NamedTuple):
    """The TTL and wire-format rdata of an RRset."""

    ttl_s: int
    rdatas: Rdatas


class Validity(NamedTuple):
    """The Unix times between which a signature is valid."""

    inception_s: int
    expiration_s: int


class SignatureFields(NamedTuple):
    """The fixed fields at the start of RRSIG rdata."""

    type_covered: int
    algorithm: int
    labels: int
    original_ttl_s: int
    expiration_s: int
    inception_s: int
    key_tag: int

    @classmethod
    def parse(cls, rdata: bytes) -> SignatureFields:
        return cls._make(_FIXED_FIELDS.unpack_from(rdata))


@dataclass(frozen=True, slots=True)
class SigningKey:
    """A private key of the zone `origin`."""

    origin: WireName
    algorithm: int
    tag: int
    private: GenericPrivateKey = field(compare=False, repr=False)

    def sign(self, fqdn: str, rdtype: int, records: Records, validity: Validity) -> bytes:
        """Return the RRSIG rdata for an RRset whose owner `fqdn` is lowercase and has no trailing dot.

        The signed data is assembled here (RFC 4034 section 3.1.8.1), because `dns.dnssec.sign` would have to parse
        every record first. The same input gives the same signature (RFC 6979) if OpenSSL supports that.
        """
        labels = fqdn.removeprefix("*.").count(".") + 1  # A wildcard label is not counted.
        fixed_fields = _FIXED_FIELDS.pack(
            rdtype, self.algorithm, labels, records.ttl_s, validity.expiration_s, validity.inception_s, self.tag
        )
        head = fixed_fields + self.origin
        record_head = to_wire(fqdn) + struct.pack("!HHI", rdtype, IN, records.ttl_s)
        wire = [record_head + len(rdata).to_bytes(2) + rdata for rdata in _canonical(rdtype, records.rdatas)]
        return head + self.private.sign(head + b"".join(wire), deterministic=_supports_rfc6979())


@cache
def _supports_rfc6979() -> bool:
    try:
        ec.ECDSA(hashes.SHA256(), deterministic_signing=True)
    except UnsupportedAlgorithm:  # OpenSSL before 3.2, or in FIPS mode.
        return False
    return True


def _canonical(rdtype: int, rdatas: Rdatas) -> Iterable[bytes]:
    """Return sorted rdata in canonical form (RFC 4034 section 6)."""
    if rdtype not in _LOWERCASED_TYPES:
        return rdatas
    # Rdata without an uppercase octet is already canonical, which saves parsing it.
    return sorted({rdata if rdata == rdata.lower() else canonical_rdata(rdtype, rdata) for rdata in rdatas})
