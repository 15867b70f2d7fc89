"""DNS messages of about 64 KB for example.com: an ordinary one, and the most expensive ones that are known."""

import itertools
import struct
from collections.abc import Callable, Iterator
from typing import Final

import dns.rdata
import dns.rdatatype

from lib.zonemodel.name import to_wire

type Records = Callable[[int], Iterator[bytes]]
"""A function that takes the offset of the first record, and yields records."""

APEX: Final = to_wire("example.com")
MESSAGE_BYTES: Final = 65_000
_AT_APEX: Final = b"\xc0\x0c"
_LONG_NAME: Final = b"\1a" * 118 + _AT_APEX
_RDATA_OFFSET: Final = 12
"""The distance from the start of a record at the apex to its data."""
_LIST_BYTES: Final = 64_000
_ORDINARY_RECORDS: Final = (
    ("A", "192.0.2.1"),
    ("AAAA", "2001:db8::1"),
    ("MX", "10 mail.example.net."),
    ("TXT", '"v=spf1 mx -all"'),
    ("CAA", '0 issue "ca.example"'),
    ("HTTPS", "1 . alpn=h2,h3"),
)


def build_message(records: Records, flags: int, qtype: str, section: int) -> bytes:
    """Fill one section, from 1 (answer) to 3 (additional). An IXFR request also gets the client's SOA record."""
    body, counts = bytearray(APEX + struct.pack("!HH", dns.rdatatype.from_text(qtype), 1)), [1, 0, 0, 0]
    if qtype == "IXFR":
        body += _record("SOA", bytes(22))
        counts[2] = 1
    for record in records(12 + len(body)):
        if len(body) + len(record) > MESSAGE_BYTES:
            break
        body += record
        counts[section] += 1
    return struct.pack("!6H", 1, flags, *counts) + body


def _record(kind: str, rdata: bytes, owner: bytes = _AT_APEX) -> bytes:
    return owner + struct.pack("!HHIH", dns.rdatatype.from_text(kind), 1, 60, len(rdata)) + rdata


def _pointer(offset: int) -> bytes:
    return (0xC000 + offset).to_bytes(2)


def ordinary(_: int) -> Iterator[bytes]:
    """Yield hosts that each have a record of six common types."""
    rdatas = {kind: dns.rdata.from_text("IN", kind, text).to_wire() or b"" for kind, text in _ORDINARY_RECORDS}
    for number in itertools.count():
        for kind, rdata in rdatas.items():
            yield _record(kind, rdata, b"\4h%03d" % number + _AT_APEX)


def _pointer_chain(stride: int) -> Records:
    """Build a chain of 8,000 pointers, which each owner enters `stride` links later than the previous owner."""

    def records(offset: int) -> Iterator[bytes]:
        links = [_pointer(offset + _RDATA_OFFSET + 2 * each) for each in range(8000)]
        yield _record("NULL", _AT_APEX + b"".join(links))
        for link in itertools.cycle(links[stride - 1 :: stride]):
            yield _record("A", bytes(4), link)

    return records


def _long_names(build: Callable[[bytes], bytes]) -> Records:
    """Build records from different names of 121 labels, which take five bytes each."""

    def records(offset: int) -> Iterator[bytes]:
        yield _record("NS", _LONG_NAME)
        for number in itertools.count():
            yield build(b"\2" + number.to_bytes(2) + _pointer(offset + _RDATA_OFFSET))

    return records


def _every_suffix(offset: int) -> Iterator[bytes]:
    """Yield records with three names each, which point to every label of 66 long names in turn."""
    names = [b"\1a" * 118 + bytes((1, 128 + each)) + _AT_APEX for each in range(66)]
    yield _record("NULL", b"".join(names))
    pointers = itertools.cycle(_pointer(offset + _RDATA_OFFSET + 2 * each) for each in range(66 * 120))
    while True:
        yield _record("RP", next(pointers) + next(pointers), next(pointers))


def _colliding_owners(_: int) -> Iterator[bytes]:
    """Yield owners with the same hash in dnspython, which multiplies by 9 before it adds each octet."""
    pairs = [bytes((128 + each, 255 - 9 * each)) for each in range(15)]
    for parts in itertools.product(pairs, repeat=3):
        yield _record("A", bytes(4), b"\6" + b"".join(parts) + _AT_APEX)


def _repeat(kind: str, rdata: bytes, owner: bytes = _AT_APEX) -> Records:
    return lambda _: itertools.repeat(_record(kind, rdata, owner))


def _list_of(item: bytes) -> bytes:
    return item * (_LIST_BYTES // len(item))


def _service_parameter(key: int, value: bytes = b"") -> bytes:
    return struct.pack("!HH", key, len(value)) + value


HOSTILE: Final[dict[str, Records]] = {
    "pointer chain": _pointer_chain(8000),
    "growing pointer chain": _pointer_chain(100),
    "long owners": _long_names(lambda name: _record("A", bytes(4), name)),
    "long NS targets": _long_names(lambda name: _record("NS", name)),
    "long signers": _long_names(lambda name: _record("SIG", bytes(18) + name)),
    "every suffix": _every_suffix,
    "colliding owners": _colliding_owners,
    "uncompressed owners": _repeat("A", bytes(4), _LONG_NAME),
    "long NSEC names": _repeat("NSEC", b"\1a" * 127 + b"\0"),
    "NSEC windows": _repeat("NSEC", b"\0" + b"".join(bytes((each, 1, 1)) for each in range(256))),
    "empty records": _repeat("NULL", b"", b"\0"),
    "small SVCB records": _repeat("SVCB", b"\0\1\0"),
    "empty strings": _repeat("TXT", _list_of(b"\0")),
    "HIP servers": _repeat("HIP", b"\1\2\0\1ab" + _list_of(b"\0")),
    "APL items": _repeat("APL", _list_of(b"\0\2\0\0")),
    "SVCB protocols": _repeat("SVCB", b"\0\1\0" + _service_parameter(1, _list_of(b"\1a"))),
    "SVCB addresses": _repeat("SVCB", b"\0\1\0" + _service_parameter(4, _list_of(bytes(4)))),
    "SVCB mandatory keys": _repeat("SVCB", b"\0\1\0" + _service_parameter(0, struct.pack("!32000H", *range(1, 32001)))),
    "SVCB keys": _repeat("SVCB", b"\0\1\0" + b"".join(map(_service_parameter, range(100, 16_100)))),
    "EDNS options": _repeat("OPT", _list_of(b"\xfd\xe9\0\0"), b"\0"),
    "EDNS subnets": _repeat("OPT", _list_of(b"\0\x08\0\4\0\2\0\0"), b"\0"),
}
