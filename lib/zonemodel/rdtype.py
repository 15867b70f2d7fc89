"""Resource record TYPE codes (IANA DNS parameters) and per-type query counters."""

from typing import Final

A: Final = 1
NS: Final = 2
MD: Final = 3
MF: Final = 4
CNAME: Final = 5
SOA: Final = 6
MB: Final = 7
MG: Final = 8
MR: Final = 9
PTR: Final = 12
MINFO: Final = 14
MX: Final = 15
TXT: Final = 16
RP: Final = 17
AFSDB: Final = 18
RT: Final = 21
SIG: Final = 24
PX: Final = 26
AAAA: Final = 28
NXT: Final = 30
SRV: Final = 33
NAPTR: Final = 35
KX: Final = 36
DNAME: Final = 39
OPT: Final = 41
DS: Final = 43
SSHFP: Final = 44
RRSIG: Final = 46
NSEC: Final = 47
DNSKEY: Final = 48
NSEC3: Final = 50
NSEC3PARAM: Final = 51
TLSA: Final = 52
CDS: Final = 59
CDNSKEY: Final = 60
SVCB: Final = 64
HTTPS: Final = 65
SPF: Final = 99
NXNAME: Final = 128
TKEY: Final = 249
TSIG: Final = 250
IXFR: Final = 251
AXFR: Final = 252
MAILB: Final = 253
MAILA: Final = 254
ANY: Final = 255
URI: Final = 256
CAA: Final = 257
AMTRELAY: Final = 260

NONE: Final = 0
"""A reserved type that never appears in a zone (RFC 6895 section 3.1), used to look up a name's NODATA response."""

COUNTED_TYPES: Final = (
    *(
        A,
        NS,
        CNAME,
        SOA,
        PTR,
        MX,
        TXT,
        AAAA,
        SRV,
        NAPTR,
        DNAME,
        DS,
        SSHFP,
        RRSIG,
        NSEC,
        DNSKEY,
        NSEC3,
        NSEC3PARAM,
        TLSA,
        CDS,
    ),
    *(CDNSKEY, SVCB, HTTPS, SPF, IXFR, AXFR, ANY, CAA),
)
"""Query types that have their own counter. All others share one, which bounds metric cardinality."""

OTHER_QTYPE_INDEX: Final = 0
QTYPE_INDEX: Final = {
    number.to_bytes(2, "big"): slot for slot, number in enumerate(COUNTED_TYPES, OTHER_QTYPE_INDEX + 1)
}
"""Counter indexes by wire-format QTYPE."""


def new_qtype_counts() -> list[int]:
    """Return zeroed counters for each of COUNTED_TYPES and for all other types."""
    return [0] * (len(COUNTED_TYPES) + 1)
