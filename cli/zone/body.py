"""Record data of a master file as the body of a RecordSet: the inverse of what a name server does with the body.

Owns the way from octets to fields. Whether the fields are allowed is judged by the rules of admission, not here.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv6Address
from typing import Any, Final

import dns.name

from zonemodel.name import WireName
from zonemodel.record import RecordType, encode_text


class NotTextError(ValueError):
    """Octets that a manifest cannot spell; the message says which."""


@dataclass(frozen=True, slots=True)
class DecodedBody:
    """The body's fields, and whether the name server would make other octets of them than the file has."""

    fields: Mapping[str, Any]
    resplit: bool = False


def decode_body(record_type: RecordType, rdatas: Sequence[bytes]) -> DecodedBody:
    """Return the body for a set's record data, its values sorted; raises NotTextError."""
    return _DECODERS[record_type](rdatas)


def name_text(wire: bytes) -> str:
    """Return an uncompressed name as manifests spell it: lowercase, no trailing dot, "." for the root.

    A label with characters that no manifest may hold comes out with backslashes, which the rules for names object to.
    """
    return dns.name.from_wire(WireName(wire), 0)[0].canonicalize().to_text(omit_final_dot=True)


def _decode_addresses(rdatas: Sequence[bytes]) -> DecodedBody:
    packed = sorted(rdatas)
    return DecodedBody(
        {"addresses": [str(IPv4Address(each) if len(each) == 4 else IPv6Address(each)) for each in packed]}
    )


def _decode_txt(rdatas: Sequence[bytes]) -> DecodedBody:
    values = {each: _utf8(b"".join(_character_strings(each)), "text") for each in rdatas}
    resplit = any(encode_text(value) != rdata for rdata, value in values.items())
    return DecodedBody({"values": sorted(set(values.values()))}, resplit)


def _decode_cname(rdatas: Sequence[bytes]) -> DecodedBody:
    return DecodedBody({"target": name_text(rdatas[0])})


def _decode_mx(rdatas: Sequence[bytes]) -> DecodedBody:
    pairs = sorted((int.from_bytes(rdata[:2], "big"), name_text(rdata[2:])) for rdata in rdatas)
    return DecodedBody(
        {"records": [{"preference": preference, "exchange": exchange} for preference, exchange in pairs]}
    )


def _decode_caa(rdatas: Sequence[bytes]) -> DecodedBody:
    triples = sorted(_decode_caa_record(rdata) for rdata in rdatas)
    return DecodedBody({"records": [{"flags": flags, "tag": tag, "value": value} for flags, tag, value in triples]})


def _decode_caa_record(rdata: bytes) -> tuple[int, str, str]:
    end = 2 + rdata[1]
    return rdata[0], _utf8(rdata[2:end], "property tag"), _utf8(rdata[end:], "property value")


def _decode_ns(rdatas: Sequence[bytes]) -> DecodedBody:
    return DecodedBody({"nameServers": sorted(name_text(rdata) for rdata in rdatas)})


def _character_strings(rdata: bytes) -> list[bytes]:
    strings = []
    position = 0
    while position < len(rdata):
        end = position + 1 + rdata[position]
        strings.append(rdata[position + 1 : end])
        position = end
    return strings


def _utf8(octets: bytes, what: str) -> str:
    try:
        return octets.decode()
    except UnicodeDecodeError as error:
        raise NotTextError(f"a {what} holds the octet 0x{octets[error.start]:02x}, which is not UTF-8") from error


_DECODERS: Final[Mapping[RecordType, Callable[[Sequence[bytes]], DecodedBody]]] = {
    RecordType.A: _decode_addresses,
    RecordType.AAAA: _decode_addresses,
    RecordType.TXT: _decode_txt,
    RecordType.CNAME: _decode_cname,
    RecordType.MX: _decode_mx,
    RecordType.CAA: _decode_caa,
    RecordType.NS: _decode_ns,
}
