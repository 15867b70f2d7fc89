"""TSIG signing and verification (RFC 8945 sections 4, 5.3 and 5.4)."""

import hashlib
import hmac
from dataclasses import dataclass, field, replace
from enum import Enum, IntEnum
from struct import Struct, error
from typing import Final

import dns.tsig

from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName, to_wire
from lib.zonemodel.protocol.rdata import read_name

FUDGE_S: Final = 300

_CLASS_ANY: Final = 255
_FIXED: Final = Struct("!HHIH")
_TIMES: Final = Struct("!HIH")
"""The 48-bit Time Signed field and the Fudge field."""
_LENGTH: Final = Struct("!H")
_TAIL: Final = Struct("!HHH")
"""The Original ID, Error and Other Len fields."""


class TsigAlgorithm(Enum):
    """The supported algorithms, each with its wire name, hash function and MAC size."""

    HMAC_SHA1 = (to_wire("hmac-sha1"), "sha1", 20)
    HMAC_SHA224 = (to_wire("hmac-sha224"), "sha224", 28)
    HMAC_SHA256 = (to_wire("hmac-sha256"), "sha256", 32)
    HMAC_SHA384 = (to_wire("hmac-sha384"), "sha384", 48)
    HMAC_SHA512 = (to_wire("hmac-sha512"), "sha512", 64)

    def __init__(self, wire: WireName, hash_name: str, mac_bytes: int) -> None:
        self.wire = wire
        self.hash_name = hash_name
        self.mac_bytes = mac_bytes


@dataclass(frozen=True, slots=True)
class TsigKey:
    """A TSIG key. `name` is lowercase."""

    name: WireName
    algorithm: TsigAlgorithm
    secret: bytes = field(repr=False)

    @classmethod
    def from_dnspython(cls, key: dns.tsig.Key) -> TsigKey:
        """Convert a key. Raises KeyError if its algorithm is not supported."""
        algorithms: dict[bytes, TsigAlgorithm] = {each.wire: each for each in TsigAlgorithm}
        return cls(WireName(key.name.to_digestable()), algorithms[key.algorithm.to_digestable()], key.secret)


class TsigRcode(IntEnum):
    """The error field of a TSIG record (RFC 8945 section 3)."""

    NOERROR = 0
    BADSIG = 16
    BADKEY = 17
    BADTIME = 18
    BADTRUNC = 22


@dataclass(frozen=True, slots=True)
class Tsig:
    """A TSIG record with lowercase names."""

    key_name: WireName
    algorithm: WireName
    time_s: int
    fudge_s: int
    mac: bytes
    original_id: bytes
    error: int = TsigRcode.NOERROR
    other: bytes = b""

    @property
    def times(self) -> bytes:
        return _TIMES.pack(self.time_s >> 32, self.time_s & 0xFFFFFFFF, self.fudge_s)

    def variables(self) -> bytes:
        """Encode the TSIG variables that the MAC covers (RFC 8945 section 4.3.3)."""
        header = self.key_name + _CLASS_ANY.to_bytes(2, "big") + bytes(4) + self.algorithm
        return header + self.times + self.error.to_bytes(2, "big") + _LENGTH.pack(len(self.other)) + self.other


def read_tsig(packet: bytes, position: int) -> Tsig:
    """Parse the TSIG record from `position` to the end of the packet. Raises ValueError if it is malformed."""
    key_name, position = read_name(packet, position)
    try:
        rrtype, class_, ttl_s, size = _FIXED.unpack_from(packet, position)
        position += _FIXED.size
        if rrtype != rdtype.TSIG or class_ != _CLASS_ANY or ttl_s or position + size != len(packet):
            raise ValueError("the message must end with a TSIG record of class ANY and TTL 0")
        algorithm, position = read_name(packet, position)
        high, low, fudge_s = _TIMES.unpack_from(packet, position)
        position += _TIMES.size
        (mac_bytes,) = _LENGTH.unpack_from(packet, position)
        position += _LENGTH.size
        mac = packet[position : position + mac_bytes]
        original_id, code, other_bytes = _TAIL.unpack_from(packet, position + mac_bytes)
    except error as exc:
        raise ValueError("truncated TSIG record") from exc
    other = packet[position + mac_bytes + _TAIL.size :]
    if len(other) != other_bytes:
        raise ValueError("TSIG Other Data does not match its length field")
    id_octets = original_id.to_bytes(2, "big")
    names = WireName(key_name.lower()), WireName(algorithm.lower())
    return Tsig(*names, high << 32 | low, fudge_s, mac, id_octets, code, other)


def append_tsig(message: bytes, tsig: Tsig) -> bytes:
    """Append a TSIG record to a message and increment ARCOUNT."""
    data = b"".join(
        (
            tsig.algorithm,
            tsig.times,
            _LENGTH.pack(len(tsig.mac)),
            tsig.mac,
            tsig.original_id,
            tsig.error.to_bytes(2, "big"),
            _LENGTH.pack(len(tsig.other)),
            tsig.other,
        )
    )
    additionals = int.from_bytes(message[10:12], "big") + 1
    record = tsig.key_name + _FIXED.pack(rdtype.TSIG, _CLASS_ANY, 0, len(data)) + data
    return message[:10] + additionals.to_bytes(2, "big") + message[12:] + record


def strip_tsig(packet: bytes, tsig_offset: int, original_id: bytes) -> bytes:
    """Restore a message to its form before signing (RFC 8945 section 5.2)."""
    additionals = int.from_bytes(packet[10:12], "big") - 1
    return original_id + packet[2:10] + additionals.to_bytes(2, "big") + packet[12:tsig_offset]


def tsig_bytes(key: TsigKey) -> int:
    """Return the size of a TSIG record for this key, excluding Other Data."""
    return (
        len(key.name) + _FIXED.size + len(key.algorithm.wire) + _TIMES.size + 2 + key.algorithm.mac_bytes + _TAIL.size
    )


class MacChain:
    """MAC state for a sequence of messages, where each MAC covers the previous one (RFC 8945 section 5.3.1).

    `prior` is the request MAC for a response, and empty for a request.
    """

    def __init__(self, key: TsigKey, prior: bytes = b"") -> None:
        self.key = key
        self._prior = prior
        self._unsigned = b""
        self._first = True

    def skip(self, message: bytes) -> None:
        """Add an unsigned message, which the next MAC will cover."""
        self._unsigned += message

    def mac(self, message: bytes, tsig: Tsig) -> bytes:
        """Compute the untruncated MAC of the next message. `tsig.mac` is ignored."""
        digest = hmac.new(self.key.secret, digestmod=getattr(hashlib, self.key.algorithm.hash_name))
        if self._prior:
            digest.update(_LENGTH.pack(len(self._prior)) + self._prior)
        if self._unsigned:
            digest.update(self._unsigned)
        digest.update(message)
        digest.update(tsig.variables() if self._first else tsig.times)
        return digest.digest()

    def advance(self, mac: bytes) -> None:
        """Record the current message's MAC and move to the next message."""
        self._prior, self._unsigned, self._first = mac, b"", False

    def sign(self, message: bytes, tsig: Tsig) -> bytes:
        """Sign the next message and advance the chain."""
        mac = self.mac(message, tsig)
        self.advance(mac)
        return append_tsig(message, replace(tsig, mac=mac))


def new_tsig(key: TsigKey, message: bytes, time_s: float, fudge_s: int = FUDGE_S) -> Tsig:
    """Create the TSIG record for a message, with an empty MAC."""
    return Tsig(key.name, key.algorithm.wire, int(time_s), fudge_s, b"", message[:2])


_MAX_UNSIGNED_MESSAGES: Final = 99
"""Maximum number of consecutive unsigned messages in a stream (RFC 8945 section 5.3.1)."""


class SignatureError(Exception):
    """A TSIG verification failure in a response."""


class ClockSkewError(SignatureError):
    """The signature is valid, but the clocks differ by more than its fudge."""


def sign_request(message: bytes, key: TsigKey, now_s: float) -> tuple[bytes, TsigVerifier]:
    """Sign a request and return it with a verifier for its response."""
    tsig = new_tsig(key, message, now_s)
    chain = MacChain(key)
    mac = chain.mac(message, tsig)
    chain.advance(mac)
    signed = append_tsig(message, replace(tsig, mac=mac))
    return signed, TsigVerifier(key, mac)


class TsigVerifier:
    """A verifier for the messages of one response. The first and last messages must be signed."""

    def __init__(self, key: TsigKey, request_mac: bytes) -> None:
        self._key = key
        self._chain = MacChain(key, request_mac)
        self._unsigned = 0
        self._is_first = True

    def verify(self, message: bytes, tsig_offset: int | None, now_s: float) -> None:
        """Verify the next message. `tsig_offset` is None if it is unsigned. Raises SignatureError."""
        if tsig_offset is None:
            self._count_unsigned(message)
            return
        try:
            tsig = read_tsig(message, tsig_offset)
        except ValueError as error:
            raise SignatureError(str(error)) from error
        if (tsig.key_name, tsig.algorithm) != (self._key.name, self._key.algorithm.wire):
            raise SignatureError("the response is signed with a different key")
        if tsig.error in (TsigRcode.BADKEY, TsigRcode.BADSIG):
            # These error responses have no MAC to verify.
            raise SignatureError(f"the peer returned TSIG error {TsigRcode(tsig.error).name}")
        mac = self._chain.mac(strip_tsig(message, tsig_offset, tsig.original_id), tsig)
        if not hmac.compare_digest(mac, tsig.mac):
            raise SignatureError("the response has an invalid signature")
        if tsig.error == TsigRcode.BADTIME:
            raise ClockSkewError("the peer returned TSIG error BADTIME")
        if tsig.error:
            names = {rcode.value: rcode.name for rcode in TsigRcode}
            raise SignatureError(f"the peer returned TSIG error {names.get(tsig.error, tsig.error)}")
        if abs(now_s - tsig.time_s) > tsig.fudge_s:
            raise ClockSkewError(f"the clocks differ by {abs(now_s - tsig.time_s):.0f} s; TSIG allows {tsig.fudge_s} s")
        self._chain.advance(mac)
        self._unsigned, self._is_first = 0, False

    def finish(self) -> None:
        """Raise SignatureError if the last message was not signed."""
        if self._unsigned or self._is_first:
            raise SignatureError("the last message of the response is not signed")

    def _count_unsigned(self, message: bytes) -> None:
        self._unsigned += 1
        if self._is_first or self._unsigned > _MAX_UNSIGNED_MESSAGES:
            raise SignatureError("the response is not signed")
        self._chain.skip(message)
