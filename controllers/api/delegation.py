"""The data of automatic delegations, in which a parent Zone gets the NS, glue and DS records of a child Zone.

The delegation controller stores a finalizer and two annotations on the child Zone. The child's provider reports the
zone's DS records, DNSSEC keys and glue in `status.provider.data`.
"""

import hashlib
from collections.abc import Mapping
from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.group import GROUP
from controllers.api.zone import DEFAULT_DELEGATION_TTL_S, MAX_DELEGATION_TTL_S
from lib.base.model import Model
from lib.zonemodel.name import is_at_or_below

DELEGATION_FINALIZER: Final = f"{GROUP}/delegation"
"""The finalizer that keeps a deleted child Zone until its delegation has expired from the caches of resolvers.

The delegation controller adds the finalizer before it first writes the delegation.
"""
DELEGATION_TTL_ANNOTATION: Final = f"{GROUP}/delegation-ttl"
"""The annotation of a child Zone with the highest TTL, in seconds, that its delegation has had."""
DELEGATION_EXPIRES_ANNOTATION: Final = f"{GROUP}/delegation-expires"
"""The annotation of a child Zone with the time (RFC 3339) at which its removed delegation has expired from all caches.
"""

CDS_FIELD: Final = "cds"
DELETE_DS: Final = "0 0 0 00"
"""The CDS record that asks for the removal of all DS records (RFC 8078 section 4)."""
MAX_CDS_RECORDS: Final = 16
DNSKEYS_FIELD: Final = "dnskeys"
MAX_DNSKEYS: Final = 16
GLUE_FIELD: Final = "glue"
MAX_GLUE_RECORDS: Final = 64
MAX_SIGNED_CUTS: Final = 256


class CdsData(Model):
    """Observed state of the zone."""

    cds: Annotated[
        tuple[str, ...] | None,
        Field(
            max_length=MAX_CDS_RECORDS,
            description="DS records that the zone asks its parent to have, or 0 0 0 00 for none. "
            "If absent, the parent keeps those that it has.",
            json_schema_extra={
                "items": {"type": "string", "description": "Key tag, algorithm, digest type and digest."}
            },
        ),
    ] = None
    dnskeys: Annotated[
        tuple[str, ...] | None,
        Field(
            max_length=MAX_DNSKEYS,
            description="DNSKEY set of a signed zone. The zone moves only to a place that reports the same.",
            json_schema_extra={
                "items": {"type": "string", "description": "Key tag, algorithm and SHA-256 digest of the rdata."}
            },
        ),
    ] = None


class DelegationData(CdsData):
    """Observed state of the zone."""

    glue: Annotated[
        tuple[str, ...] | None,
        Field(
            max_length=MAX_GLUE_RECORDS,
            description="Addresses of the name servers that are inside the zone, for its parent.",
            json_schema_extra={
                "items": {"type": "string", "description": "A name and an address, with a space between."}
            },
        ),
    ] = None
    has_public_name_servers: Annotated[
        bool | None,
        Field(description="Ignored. Only releases before 0.4.0 set it."),
    ] = None


def read_delegation_ttl_s(annotations: Mapping[str, str]) -> int:
    """Return the delegation TTL in a child Zone's annotations, or the default if it is missing or invalid."""
    text = annotations.get(DELEGATION_TTL_ANNOTATION, "")
    is_valid = text.isascii() and text.isdecimal() and len(text) < 10
    return min(int(text), MAX_DELEGATION_TTL_S) if is_valid else DEFAULT_DELEGATION_TTL_S


def read_glue(data: Mapping[str, Any] | None) -> list[tuple[str, str]]:
    """Return the glue in a zone's provider data, as pairs of a name server's name and one of its addresses."""
    records = (data or {}).get(GLUE_FIELD)
    words = (str(each).partition(" ") for each in (records if isinstance(records, list | tuple) else ()))
    return [(name, address) for name, _, address in words][:MAX_GLUE_RECORDS]


def read_cds(data: Mapping[str, Any] | None) -> tuple[str, ...] | None:
    """Return the DS records that the parent zone should publish, according to the child zone's provider data.

    An empty result means that the parent's DS records must be removed. None means that the provider reports nothing, so
    the parent's DS records must stay unchanged.
    """
    records = (data or {}).get(CDS_FIELD)
    if not isinstance(records, list | tuple) or not records:
        return None
    return tuple(str(each) for each in records[:MAX_CDS_RECORDS] if each != DELETE_DS)


def describe_dnskey(rdata: bytes) -> str:
    """Format a DNSKEY record, given in wire format, as an entry of the `dnskeys` list in a zone's provider data.

    The entry consists of the key tag (RFC 4034 appendix B), the algorithm and a SHA-256 digest.
    """
    total = (sum(rdata[::2]) << 8) + sum(rdata[1::2])
    tag = (total + (total >> 16)) & 0xFFFF
    algorithm = int.from_bytes(rdata[3:4])
    return f"{tag} {algorithm} {hashlib.sha256(rdata).hexdigest()}"


def read_dnskeys(data: Mapping[str, Any] | None) -> frozenset[str] | None:
    """Return the DNSSEC keys that a zone's provider data lists.

    The set is empty if the zone is unsigned. Return None if the provider does not report keys.
    """
    keys = (data or {}).get(DNSKEYS_FIELD)
    return frozenset(map(str, keys[:MAX_DNSKEYS])) if isinstance(keys, list | tuple) else None


def read_signed_cuts(data: Mapping[str, Any] | None) -> list[str] | None:
    """Return the relative names that a signed secondary zone delegates, or None if its provider data has no such list."""
    cuts = ((data or {}).get("secondary") or {}).get("signedDelegations")
    return list(cuts) if isinstance(cuts, list | tuple) else None


def is_denied_by_copy(data: Mapping[str, Any] | None, parent: str, child: str) -> bool:
    """Return whether the secondary zone `parent`, with this provider data, proves that there is no zone `child`."""
    cuts = read_signed_cuts(data)
    return cuts is not None and not any(is_at_or_below(child, f"{cut}.{parent}") for cut in cuts)


def is_signed(data: Mapping[str, Any] | None) -> bool:
    """Return whether a zone's provider data shows that the zone is signed, or is about to be."""
    return "dnssec" in (data or {}) or bool(read_dnskeys(data))
