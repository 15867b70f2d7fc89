"""The `content` of a record in the PowerDNS API.

It is zone file syntax with three exceptions: a text string can be longer than 255 octets, most SVCB parameters have no
quotes, and LOC has all of its fields. This module returns the usual spelling, and `notes` keeps any other that a client
has sent.
"""

import re
from contextlib import suppress
from typing import Final

import dns.ipv4
import dns.ipv6
from dns.rdatatype import RdataType

from lib.zonemodel.records.model import MAX_STRING_OCTETS
from lib.zonemodel.records.rdata import format_rdata, load_rdata, parse_rdata
from lib.zonemodel.records.txt import encode_text

_TEXT_TYPES: Final = (RdataType.TXT, RdataType.SPF)
_ADDRESS_FORMATTERS: Final = {RdataType.A.value: dns.ipv4.inet_ntoa, RdataType.AAAA.value: dns.ipv6.inet_ntoa}
"""`format_rdata` parses its result again, which would be most of the cost of reading a zone."""
_STRING: Final = r'"((?:[^"\\]|\\[0-9]{3}|\\[^0-9])*+)"'
_STRINGS: Final = re.compile(rf"(?:\s*+{_STRING})++\s*+")
_ESCAPE: Final = re.compile(rb"\\(?:([0-9]{3})|(.))", re.DOTALL)
_PLAIN_PARAMETER: Final = re.compile(r' (mandatory|alpn|port|ipv4hint|ipv6hint)="([\w.,:/-]+)"')
_LOC_DEFAULTS: Final = "1.00m 10000.00m 10.00m"
"""The size and precisions that can be omitted (RFC 1876 section 3)."""


def parse_content(code: int, text: str) -> bytes:
    """Convert a record to wire format. Raises ValueError."""
    if code not in _TEXT_TYPES:
        return parse_rdata(code, text)
    # Without quotes, every word would become a string of its own, and readers join those without spaces.
    if not _STRINGS.fullmatch(text):
        raise ValueError('text must be in double quotes, with \\" for a quote and \\\\ for a backslash')
    return b"".join(encode_text(_ESCAPE.sub(_unescape, each.encode())) for each in re.findall(_STRING, text))


def _unescape(match: re.Match[bytes]) -> bytes:
    return match[2] if match[1] is None else bytes([int(match[1])])


def format_content(code: int, wire: bytes) -> str:
    """Return text that `parse_content` converts to `wire`."""
    if code in _TEXT_TYPES:
        return " ".join(map(_quote, _join_split_strings(load_rdata(code, wire).strings)))
    if code in _ADDRESS_FORMATTERS:
        return _ADDRESS_FORMATTERS[code](wire)
    text = format_rdata(code, wire)
    if code == RdataType.LOC and text.count("m") == 1:
        return f"{text} {_LOC_DEFAULTS}"
    return _PLAIN_PARAMETER.sub(r" \1=\2", text) if code in (RdataType.SVCB, RdataType.HTTPS) else text


def _join_split_strings(strings: tuple[bytes, ...]) -> list[bytes]:
    """Undo the splitting of long strings, so that a client reads back the DKIM key that it wrote."""
    joined: list[bytes] = []
    follows_full_string = False
    for string in strings:
        if follows_full_string and string:
            joined[-1] += string
        else:
            joined.append(string)
        follows_full_string = len(string) == MAX_STRING_OCTETS
    return joined


def _quote(octets: bytes) -> str:
    escaped = octets.replace(b"\\", b"\\\\").replace(b'"', b'\\"')
    with suppress(UnicodeDecodeError):
        if (text := escaped.decode()).isprintable():
            return f'"{text}"'
    return '"{}"'.format("".join(chr(each) if 0x20 <= each < 0x7F else f"\\{each:03}" for each in escaped))
