"""Parsers for record types whose text format dnspython lacks or parses more strictly than the RFCs require."""

import base64
import binascii
import ipaddress
from collections.abc import Callable, Mapping
from typing import Final

import dns.dnssectypes
import dns.exception
import dns.name
import dns.rdata
import dns.rdataclass
import dns.rdatatype
import dns.tokenizer

type FieldParser = Callable[[dns.tokenizer.Tokenizer, dns.name.Name | None], bytes]
"""A parser for one RDATA field. The second argument is the origin for relative names."""

_SERVICE_BINDINGS: Final = (dns.rdatatype.SVCB, dns.rdatatype.HTTPS)
_URI: Final = 256
_PRIORITY_BYTES: Final = 2
_MAX_GROUP_DIGITS: Final = 4
_GROUPS: Final = 4
_BITMAP_TYPES: Final = 128
_A6_BITS: Final = 128

_TYPE_CODES: Final = {"EID": 31, "NIMLOC": 32, "ATMA": 34, "SINK": 40, "RKEY": 57, "TALINK": 58, "DOA": 259}
"""Type mnemonics that dnspython does not recognize."""


def type_number(text: str) -> int | None:
    """Return the code of a type that dnspython does not recognize, or None."""
    return _TYPE_CODES.get(text.upper())


def parse_rdata(rdtype: int, tokens: dns.tokenizer.Tokenizer, origin: dns.name.Name | None) -> bytes | None:
    """Parse RDATA, or return None if dnspython should parse it instead. Raises DNSException if it is malformed."""
    if rdtype in _SERVICE_BINDINGS:
        return _parse_alias_mode(rdtype, tokens, origin)
    layout = _LAYOUTS.get(rdtype)
    if layout is None:
        return None
    first = tokens.get()
    tokens.unget(first)
    if first.is_identifier() and first.value == "\\#":
        return _parse_generic_names(rdtype, tokens, len(layout)) if set(layout) == {_parse_name} else None
    data = b"".join(field(tokens, origin) for field in layout)
    tokens.get_eol()
    return data


def _parse_generic_names(rdtype: int, tokens: dns.tokenizer.Tokenizer, count: int) -> bytes:
    """Parse generic RDATA (RFC 3597) that must consist of `count` uncompressed names."""
    data: bytes = dns.rdata.from_text(dns.rdataclass.IN, dns.rdatatype.RdataType.make(rdtype), tokens).to_wire() or b""
    names = b""
    for _ in range(count):
        names += dns.name.from_wire(data, len(names))[0].to_wire() or b""
    if names != data:
        raise dns.exception.SyntaxError("the data must contain only uncompressed names")  # type: ignore[no-untyped-call]  # dnspython
    return data


def _parse_alias_mode(rdtype: int, tokens: dns.tokenizer.Tokenizer, origin: dns.name.Name | None) -> bytes | None:
    """Parse SVCB or HTTPS in AliasMode, whose parameters dnspython rejects but RFC 9460 section 2.4.2 tolerates."""
    first = tokens.get()
    if first.is_identifier() and first.value == "\\#":
        size, data = tokens.get_int(), _parse_hex(tokens, origin)
        if size != len(data):
            raise dns.exception.SyntaxError(f"declared length is {size} octets, got {len(data)}")  # type: ignore[no-untyped-call]  # dnspython
        _parse_as_service_mode(rdtype, data)
    elif first.is_identifier() and not first.value.strip("0"):
        tokens.unget(dns.tokenizer.Token(first.ttype, "1"))
        rdata_class = dns.rdata.get_rdata_class(dns.rdataclass.IN, dns.rdatatype.RdataType.make(rdtype))  # type: ignore[no-untyped-call]  # dnspython
        try:
            rdata = rdata_class.from_text(
                dns.rdataclass.IN, dns.rdatatype.RdataType.make(rdtype), tokens, origin, False
            )
        except (SyntaxError, ValueError) as error:
            raise dns.exception.SyntaxError(str(error)) from error  # type: ignore[no-untyped-call]  # dnspython
        data = bytes(_PRIORITY_BYTES) + (rdata.to_wire() or b"")[_PRIORITY_BYTES:]
    else:
        tokens.unget(first)
        return None
    tokens.get_eol()
    return data


def _parse_as_service_mode(rdtype: int, data: bytes) -> dns.rdata.Rdata:
    """Parse wire-format SVCB or HTTPS data, replacing priority 0 with 1. Raises FormError."""
    if data.startswith(bytes(_PRIORITY_BYTES)):
        data = b"\0\1" + data[_PRIORITY_BYTES:]
    return dns.rdata.from_wire(dns.rdataclass.IN, dns.rdatatype.RdataType.make(rdtype), data, 0, len(data))


def format_rdata(rdtype: int, data: bytes) -> str | None:
    """Format an empty URI, or SVCB or HTTPS in AliasMode. Return None for anything else. Raises FormError."""
    if rdtype == _URI and len(data) == 4:
        return f'{int.from_bytes(data[:2], "big")} {int.from_bytes(data[2:], "big")} ""'
    if rdtype not in _SERVICE_BINDINGS or not data.startswith(bytes(_PRIORITY_BYTES)):
        return None
    return "0" + _parse_as_service_mode(rdtype, data).to_text()[1:]


def _parse_name(tokens: dns.tokenizer.Tokenizer, origin: dns.name.Name | None) -> bytes:
    return tokens.get_name(origin, False).to_wire() or b""


def _uint_parser(octets: int) -> FieldParser:
    def read(tokens: dns.tokenizer.Tokenizer, _origin: dns.name.Name | None) -> bytes:
        number = tokens.get_int()
        if number >= 1 << 8 * octets:
            raise dns.exception.SyntaxError(f"{number} does not fit in {octets} octets")  # type: ignore[no-untyped-call]  # dnspython
        return number.to_bytes(octets, "big")

    return read


def _parse_hex_groups(tokens: dns.tokenizer.Tokenizer, _origin: dns.name.Name | None) -> bytes:
    """Parse four colon-separated hexadecimal groups with optional leading zeros (RFC 6742 section 2.1.2)."""
    text = tokens.get_string()
    groups = text.split(":")
    if len(groups) != _GROUPS or not all(1 <= len(group) <= _MAX_GROUP_DIGITS for group in groups):
        raise dns.exception.SyntaxError(f"{text!r} is not four groups of hexadecimal digits")  # type: ignore[no-untyped-call]  # dnspython
    return b"".join(
        _decode(lambda each: bytes.fromhex(each.rjust(_MAX_GROUP_DIGITS, "0")), group, "hexadecimal digits")
        for group in groups
    )


def _parse_wks(tokens: dns.tokenizer.Tokenizer, _origin: dns.name.Name | None) -> bytes:
    """Parse WKS data (RFC 1035 section 3.4.2), using built-in service names instead of /etc/services."""
    address = _decode(lambda text: ipaddress.IPv4Address(text).packed, tokens.get_string(), "an IPv4 address")
    protocol = _parse_number(_PROTOCOLS, tokens.get_string(), 0xFF)
    bits = bytearray()
    for token in tokens.get_remaining():
        port = _parse_number(_PORTS, token.value, 0xFFFF)
        bits.extend(bytes(max(0, port // 8 + 1 - len(bits))))
        bits[port // 8] |= 0x80 >> port % 8
    return address + bytes((protocol,)) + bytes(bits)


def _parse_number(known: Mapping[str, int], text: str, maximum: int) -> int:
    number = int(text) if text.isascii() and text.isdigit() else known.get(text.lower(), maximum + 1)
    if number > maximum:
        raise dns.exception.SyntaxError(f"{text!r} must be a known name or a number up to {maximum}")  # type: ignore[no-untyped-call]  # dnspython
    return number


def _parse_algorithm(tokens: dns.tokenizer.Tokenizer, _origin: dns.name.Name | None) -> bytes:
    text = tokens.get_string()
    try:
        return bytes((dns.dnssectypes.Algorithm.from_text(text),))
    except ValueError as error:
        raise dns.exception.SyntaxError(f"unknown algorithm {text!r}") from error  # type: ignore[no-untyped-call]  # dnspython


def _parse_octets(tokens: dns.tokenizer.Tokenizer, _origin: dns.name.Name | None) -> bytes:
    token = tokens.get()
    if token.is_eol_or_eof():
        raise dns.exception.UnexpectedEnd
    text = token.unescape_to_bytes().value
    return text if isinstance(text, bytes) else text.encode()


def _parse_string(tokens: dns.tokenizer.Tokenizer, origin: dns.name.Name | None) -> bytes:
    octets = _parse_octets(tokens, origin)
    return bytes((len(octets),)) + octets


def _join_remaining(tokens: dns.tokenizer.Tokenizer) -> str:
    return "".join(str(token.value) for token in tokens.get_remaining())


def _parse_hex(tokens: dns.tokenizer.Tokenizer, _origin: dns.name.Name | None) -> bytes:
    return _decode(bytes.fromhex, _join_remaining(tokens), "hexadecimal digits")


def _parse_base64(tokens: dns.tokenizer.Tokenizer, _origin: dns.name.Name | None) -> bytes:
    text = _join_remaining(tokens)
    return b"" if text == "-" else _decode(lambda each: base64.b64decode(each, validate=True), text, "base64")


def _decode(decode: Callable[[str], bytes], text: str, description: str) -> bytes:
    try:
        return decode(text)
    except (ValueError, binascii.Error) as error:
        raise dns.exception.SyntaxError(f"{text!r} is not {description}") from error  # type: ignore[no-untyped-call]  # dnspython


def _parse_atm_address(tokens: dns.tokenizer.Tokenizer, _origin: dns.name.Name | None) -> bytes:
    """Parse an E.164 number that starts with `+`, or a hexadecimal ATM End System Address."""
    text = _join_remaining(tokens).replace(".", "")
    return b"\x01" + text[1:].encode() if text.startswith("+") else b"\x00" + _decode(bytes.fromhex, text, "an address")


def _parse_a6(tokens: dns.tokenizer.Tokenizer, origin: dns.name.Name | None) -> bytes:
    """Parse A6 data: prefix length, optional address suffix and optional prefix name (RFC 2874 section 3.1)."""
    prefix_bits = tokens.get_uint8()
    if prefix_bits > _A6_BITS:
        raise dns.exception.SyntaxError(f"the prefix length {prefix_bits} is more than {_A6_BITS}")  # type: ignore[no-untyped-call]  # dnspython
    suffix = b""
    if prefix_bits < _A6_BITS:
        address = int.from_bytes(
            _decode(lambda text: ipaddress.IPv6Address(text).packed, tokens.get_string(), "an IPv6 address"), "big"
        )
        bits = _A6_BITS - prefix_bits
        suffix = (address & (1 << bits) - 1).to_bytes((bits + 7) // 8, "big")
    return bytes((prefix_bits,)) + suffix + (_parse_name(tokens, origin) if prefix_bits else b"")


def _parse_nxt_bitmap(tokens: dns.tokenizer.Tokenizer, _origin: dns.name.Name | None) -> bytes:
    """Parse an NXT type bitmap, which covers types 0 to 127 (RFC 2535 section 5.2)."""
    bits = bytearray(_BITMAP_TYPES // 8)
    for token in tokens.get_remaining():
        number = int(dns.rdatatype.from_text(token.value))
        if number >= _BITMAP_TYPES:
            raise dns.exception.SyntaxError(
                f"{token.value} does not fit in an NXT bitmap; types must be below {_BITMAP_TYPES}"
            )  # type: ignore[no-untyped-call]  # dnspython
        bits[number // 8] |= 0x80 >> number % 8
    return bytes(bits).rstrip(b"\0")


_PROTOCOLS: Final = {"icmp": 1, "igmp": 2, "tcp": 6, "egp": 8, "udp": 17}
_PORTS: Final = {
    "echo": 7,
    "discard": 9,
    "systat": 11,
    "daytime": 13,
    "netstat": 15,
    "qotd": 17,
    "chargen": 19,
    "ftp-data": 20,
    "ftp": 21,
    "ssh": 22,
    "telnet": 23,
    "smtp": 25,
    "time": 37,
    "whois": 43,
    "nicname": 43,
    "domain": 53,
    "tftp": 69,
    "gopher": 70,
    "finger": 79,
    "http": 80,
    "www": 80,
    "kerberos": 88,
    "hostname": 101,
    "pop2": 109,
    "pop3": 110,
    "sunrpc": 111,
    "auth": 113,
    "sftp": 115,
    "nntp": 119,
    "ntp": 123,
    "imap": 143,
    "imap2": 143,
    "snmp": 161,
    "ldap": 389,
    "https": 443,
}

_LAYOUTS: Final[dict[int, tuple[FieldParser, ...]]] = {
    3: (_parse_name,),  # MD
    4: (_parse_name,),  # MF
    7: (_parse_name,),  # MB
    8: (_parse_name,),  # MG
    9: (_parse_name,),  # MR
    11: (_parse_wks,),  # WKS
    14: (_parse_name, _parse_name),  # MINFO
    30: (_parse_name, _parse_nxt_bitmap),  # NXT
    31: (_parse_hex,),  # EID
    32: (_parse_hex,),  # NIMLOC
    34: (_parse_atm_address,),  # ATMA
    38: (_parse_a6,),  # A6
    40: (_uint_parser(1), _uint_parser(1), _uint_parser(1), _parse_base64),  # SINK
    57: (_uint_parser(2), _uint_parser(1), _parse_algorithm, _parse_base64),  # RKEY
    58: (_parse_name, _parse_name),  # TALINK
    104: (_uint_parser(2), _parse_hex_groups),  # NID
    106: (_uint_parser(2), _parse_hex_groups),  # L64
    _URI: (_uint_parser(2), _uint_parser(2), _parse_octets),
    259: (_uint_parser(4), _uint_parser(4), _uint_parser(1), _parse_string, _parse_base64),  # DOA
    32768: (_uint_parser(2), _parse_algorithm, _uint_parser(1), _parse_hex),  # TA
}
